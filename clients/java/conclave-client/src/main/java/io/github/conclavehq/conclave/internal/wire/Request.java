package io.github.conclavehq.conclave.internal.wire;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The request of a call whose response has the type O. */
public abstract class Request<O> extends Message {
    public String namespace = "";
    public Wire.@Nullable RequestId requestId;
    public Traffic traffic = Traffic.CALL;
    /** Whether it counts among the waits that have a connection of their own. */
    public final AtomicBoolean waitsPlainly = new AtomicBoolean();

    public abstract Method method();

    abstract O response(JsonParser in) throws IOException;
}
