package io.github.conclavehq.conclave.spring;

import java.util.Arrays;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.ResolvableType;

/** Recognizes the results whose code would run after the release. A future is awaited, unless it is wrapped. */
final class LazyResults {
    private static final Set<String> LAZY = Set.of(
            "java.util.stream.BaseStream",
            "java.util.concurrent.Callable",
            "java.util.concurrent.Flow$Publisher",
            "org.reactivestreams.Publisher",
            "kotlin.sequences.Sequence",
            "kotlinx.coroutines.Job",
            "kotlinx.coroutines.flow.Flow",
            "org.springframework.web.context.request.async.DeferredResult",
            "org.springframework.web.context.request.async.WebAsyncTask",
            "org.springframework.web.servlet.mvc.method.annotation.ResponseBodyEmitter",
            "org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody");

    private static final Set<String> ENTITY = Set.of("org.springframework.http.HttpEntity");

    /** It ends the search in a recursive type. */
    private static final int MAX_DEPTH = 8;

    private LazyResults() {}

    static boolean isFuture(Class<?> type) {
        return Future.class.isAssignableFrom(type) || CompletionStage.class.isAssignableFrom(type);
    }

    /** Checks a declared type, its type arguments and the components of its records. */
    static boolean isLazy(ResolvableType type) {
        return isLazy(type, true, MAX_DEPTH, new HashSet<>());
    }

    private static boolean isLazy(ResolvableType type, boolean awaited, int depth, Set<Class<?>> records) {
        Class<?> raw = type.toClass();
        Stream<ResolvableType> parts = Arrays.stream(type.getGenerics());
        if (raw.isRecord() && records.add(raw)) {
            parts = Stream.concat(
                    parts,
                    Arrays.stream(raw.getRecordComponents())
                            .map(part -> ResolvableType.forType(part.getGenericType())));
        }
        return isLazy(raw, awaited)
                || (depth > 0 && parts.anyMatch(part -> isLazy(part, awaited && isFuture(raw), depth - 1, records)));
    }

    /** Other classes that implement Supplier can have their values, as Spring Data's Page does. */
    private static boolean isSupplier(Class<?> type) {
        return type == Supplier.class || (type.isSynthetic() && Supplier.class.isAssignableFrom(type));
    }

    private static boolean isLazy(Class<?> type, boolean awaited) {
        return isFuture(type)
                ? !awaited
                : Types.isAny(type, LAZY)
                        || isSupplier(type)
                        || ReactiveAdapterRegistry.getSharedInstance().getAdapter(type) != null;
    }

    /** Returns a method's result, or rejects what its declared type has hidden, as in {@code ResponseEntity<?>}. */
    static @Nullable Object check(@Nullable Object result, Object method) {
        boolean awaited = true;
        for (Object value = result; value != null; value = content(value)) {
            if (isLazy(value.getClass(), awaited)
                    || (value instanceof Record && isLazy(ResolvableType.forInstance(value)))) {
                throw new IllegalStateException(method + " has run, but its result is rejected, because the "
                        + value.getClass().getName()
                        + " would run after the release; finish the work inside the method");
            }
            awaited &= isFuture(value.getClass());
        }
        return result;
    }

    private static @Nullable Object content(Object value) {
        if (value instanceof Optional<?> optional) {
            return optional.orElse(null);
        } else if (value instanceof CompletableFuture<?> future) {
            return future.handle((inner, error) -> inner).toCompletableFuture().getNow(null);
        }
        return Types.isAny(value.getClass(), ENTITY) ? new BeanWrapperImpl(value).getPropertyValue("body") : null;
    }
}
