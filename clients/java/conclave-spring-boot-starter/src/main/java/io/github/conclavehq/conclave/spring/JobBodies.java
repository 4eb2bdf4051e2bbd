package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Bury;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.NewJob;
import java.io.IOException;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.function.SingletonSupplier;

/**
 * Converts the bodies and results of jobs. A {@code String} or a {@code byte[]} stays as it is, and any other value is
 * JSON, by the application's Jackson mapper.
 */
public final class JobBodies {
    private final Supplier<Json> json;

    private interface Json {
        byte[] write(Object value) throws IOException;

        @Nullable
        Object read(byte[] bytes, Type type) throws IOException;
    }

    JobBodies(BeanFactory beans) {
        json = SingletonSupplier.of(() -> {
            Json found = Transactions.isPresent("tools.jackson.databind.json.JsonMapper") ? Jackson3.of(beans) : null;
            if (found == null && Transactions.isPresent("com.fasterxml.jackson.databind.ObjectMapper")) {
                found = Jackson2.of(beans);
            }
            if (found == null) {
                throw new IllegalStateException(
                        "jobs in JSON need a Jackson mapper as a bean; add spring-boot-starter-json");
            }
            return found;
        });
    }

    /** Returns a job with a body, for {@code client.queue(name).enqueue}. */
    public NewJob job(Object body) {
        return body instanceof NewJob job ? job : NewJob.of(encode(body));
    }

    /** Fails unless values of a type can be converted. */
    void require(Type type) {
        if (type != String.class && type != byte[].class && type != void.class && type != Void.class) {
            Objects.requireNonNull(json.get());
        }
    }

    byte[] encode(Object value) {
        if (value instanceof String text) {
            return text.getBytes(StandardCharsets.UTF_8);
        }
        try {
            return value instanceof byte[] bytes ? bytes : json.get().write(value);
        } catch (IOException e) {
            throw new IllegalArgumentException(
                    "cannot convert " + value.getClass().getName() + " to JSON", e);
        }
    }

    /** Buries a job whose body does not fit, because a retry would fail in the same way. */
    Object decode(Job job, Type type) {
        if (type == String.class || type == byte[].class) {
            return type == String.class ? job.text() : job.bytes();
        }
        try {
            return Objects.requireNonNull(json.get().read(job.bytes(), type), "it is null");
        } catch (IOException | RuntimeException e) {
            throw new Bury("the body is no " + type.getTypeName() + ": " + e.getMessage(), e);
        }
    }

    private record Jackson2(com.fasterxml.jackson.databind.ObjectMapper mapper) implements Json {
        static @Nullable Json of(BeanFactory beans) {
            var mapper = beans.getBeanProvider(com.fasterxml.jackson.databind.ObjectMapper.class)
                    .getIfAvailable();
            return mapper == null ? null : new Jackson2(mapper);
        }

        @Override
        public byte[] write(Object value) throws IOException {
            return mapper.writeValueAsBytes(value);
        }

        @Override
        public @Nullable Object read(byte[] bytes, Type type) throws IOException {
            return mapper.readValue(bytes, mapper.constructType(type));
        }
    }

    private record Jackson3(tools.jackson.databind.json.JsonMapper mapper) implements Json {
        static @Nullable Json of(BeanFactory beans) {
            var mapper = beans.getBeanProvider(tools.jackson.databind.json.JsonMapper.class)
                    .getIfAvailable();
            return mapper == null ? null : new Jackson3(mapper);
        }

        @Override
        public byte[] write(Object value) {
            return mapper.writeValueAsBytes(value);
        }

        @Override
        public @Nullable Object read(byte[] bytes, Type type) {
            return mapper.readValue(bytes, mapper.constructType(type));
        }
    }
}
