package io.github.conclavehq.conclave.driver;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Grant;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Reason;
import java.io.ByteArrayOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** One request to the driver, and what later requests need of it. */
final class Operation {
    private static final JsonFactory JSON = new JsonFactory();
    private static final FileOutputStream OUT = new FileOutputStream(FileDescriptor.out);

    /** Completes when the test cancels the request. */
    final CompletableFuture<Void> canceled = new CompletableFuture<>();
    /** Completes with its hold, session or registration. */
    final CompletableFuture<Object> subject = new CompletableFuture<>();
    /** The handlers that run, by the ID of their job. */
    final Map<Long, Waiting> jobs = new ConcurrentHashMap<>();
    /** The code of a block request. */
    final List<Waiting> blocks = new CopyOnWriteArrayList<>();

    private final Map<String, String> fields = new HashMap<>();
    private final AtomicBoolean responded = new AtomicBoolean();

    /** Code that waits for the request finish. */
    record Waiting(Grant grant, CompletableFuture<String> finished) {}

    Operation(String line) throws IOException {
        try (JsonParser in = JSON.createParser(line)) {
            in.nextToken();
            while (in.nextToken() == JsonToken.FIELD_NAME) {
                in.nextToken();
                fields.put(in.currentName(), in.getText());
            }
        }
    }

    boolean has(String name) {
        return fields.containsKey(name);
    }

    String text(String name) {
        return fields.getOrDefault(name, "");
    }

    boolean flag(String name) {
        return text(name).equals("true");
    }

    long number(String name) {
        return has(name) ? Long.parseLong(text(name)) : 0;
    }

    Duration time(String name) {
        return Duration.ofMillis(number(name));
    }

    /** Applies an option if the request has its field. */
    <T> T option(T target, String name, java.util.function.BiFunction<T, Duration, T> set) {
        return has(name) ? set.apply(target, time(name)) : target;
    }

    /** Sends the response, unless there has been one. The arguments are names and values. */
    void respond(Object... members) {
        if (!responded.getAndSet(true)) {
            write(number("id"), null, members);
        }
    }

    void fail(Throwable thrown) {
        Throwable error = thrown instanceof CompletionException ? thrown.getCause() : thrown;
        if (!(error instanceof ConclaveException own)) {
            respond("error", error instanceof Declined ? "APPLICATION" : "OTHER", "message", error.toString());
            return;
        }
        boolean completed = own instanceof LostException lost && lost.completed();
        String reason =
                own.reason() == Reason.INTERRUPTED ? "CANCELED" : own.reason().name();
        respond("error", reason, "message", own.getMessage(), "ran", own.ran(), "completed", completed);
    }

    void emit(String event, Object... members) {
        write(number("id"), event, members);
    }

    void emitLoss(ConclaveException why) {
        emit("lost", "error", why.reason().name(), "message", why.getMessage());
    }

    static void write(long id, @Nullable String event, Object... members) {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        try {
            try (JsonGenerator out = JSON.createGenerator(line)) {
                out.writeStartObject();
                out.writeNumberField("id", id);
                if (event != null) {
                    out.writeStringField("event", event);
                }
                for (int i = 0; i < members.length; i += 2) {
                    out.writeFieldName((String) members[i]);
                    writeValue(out, members[i + 1]);
                }
            }
            line.write('\n');
            synchronized (OUT) {
                line.writeTo(OUT);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void writeValue(JsonGenerator out, Object value) throws IOException {
        if (value instanceof List<?> list) {
            out.writeArray(list.toArray(new String[0]), 0, list.size());
        } else if (value instanceof Map<?, ?> map) {
            out.writeStartObject();
            for (Map.Entry<?, ?> entry : map.entrySet()) {
                out.writeStringField((String) entry.getKey(), (String) entry.getValue());
            }
            out.writeEndObject();
        } else {
            out.writeObject(value);
        }
    }
}
