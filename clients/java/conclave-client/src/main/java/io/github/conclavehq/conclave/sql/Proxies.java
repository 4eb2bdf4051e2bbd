package io.github.conclavehq.conclave.sql;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;

/** Intercepts the methods of JDBC's interfaces. */
final class Proxies {
    interface Interceptor {
        @Nullable
        Object intercept(Method method, Object[] args, Callable<?> proceed) throws Exception;
    }

    private Proxies() {}

    /** Returns a proxy that has its own identity, and unwraps to itself if it has the requested type. */
    static <T> T of(Class<T> type, Object target, Interceptor interceptor) {
        Objects.requireNonNull(target);
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, args) -> {
            try {
                return switch (method.getName()) {
                    case "equals" -> self == args[0];
                    default ->
                        method.getName().equals("unwrap") && ((Class<?>) args[0]).isInstance(self)
                                ? self
                                : interceptor.intercept(method, args, () -> method.invoke(target, args));
                };
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        }));
    }
}
