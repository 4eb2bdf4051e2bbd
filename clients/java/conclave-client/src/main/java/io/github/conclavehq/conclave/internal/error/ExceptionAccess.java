package io.github.conclavehq.conclave.internal.error;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.lang.invoke.MethodHandles;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Lets {@link Errors} use the constructors and the details of the API's exceptions, which are not public. */
public abstract class ExceptionAccess {
    private static volatile @Nullable ExceptionAccess installed;

    /** Is called once, when {@link ConclaveException} is initialized. */
    public static void install(ExceptionAccess access) {
        installed = access;
    }

    static ExceptionAccess get() {
        try {
            MethodHandles.lookup().ensureInitialized(ConclaveException.class);
        } catch (IllegalAccessException e) {
            throw new AssertionError("ConclaveException is public", e);
        }
        return Objects.requireNonNull(installed);
    }

    protected abstract ConclaveException create(Reason reason, String message, @Nullable Throwable cause);

    protected abstract Wire.@Nullable ErrorInfo info(ConclaveException error);

    protected abstract void setInfo(ConclaveException error, Wire.@Nullable ErrorInfo info);
}
