package io.github.conclavehq.conclave;

import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Sees the operations of a client, for metrics and traces. It is never called on a thread that renews or signals a
 * grant, and its exceptions are only logged. It must be safe for concurrent use.
 */
@FunctionalInterface
public interface ClientObserver {
    /** Is called when an operation starts. The result is told its end exactly once. */
    Observation start(Operation operation);

    /** One operation while it lasts. */
    @FunctionalInterface
    interface Observation {
        /** Is called before the operation's code runs, on its thread, which closes the result after that code. */
        default AutoCloseable enter() {
            return () -> {};
        }

        /** Is called before the end of a block, a term, a job or a granted wait. Partitions have no single token. */
        default void granted(long fencingToken) {}

        /** Is called at the end, possibly on another thread. */
        void end(Outcome outcome, @Nullable Throwable error);
    }

    /**
     * Describes an operation.
     *
     * @param name that of the lock, barrier, group, election, queue or service; empty for a session and for an outbox
     * @param kind lock, semaphore, locks, barrier, partitions or term; empty for a job or a session
     * @param job the job of {@link Type#JOB} and {@link Type#JOB_LOST}
     * @param headers for {@link Type#JOB_SEND}, a map to which {@code start} may add the headers of the new job
     */
    record Operation(Type type, String name, String kind, Optional<Job> job, Map<String, String> headers) {
        /** Returns the attributes with which its span starts, by OpenTelemetry's conventions for messaging if they apply. */
        public Map<String, Object> spanAttributes() {
            if (type != Type.JOB && type != Type.JOB_SEND) {
                return Map.of("conclave.kind", type == Type.TERM ? "term" : kind, "conclave.name", name);
            }
            String action = type == Type.JOB ? "process" : "send";
            Map<String, Object> all = new HashMap<>(Map.of(
                    "messaging.system", "conclave",
                    "messaging.destination.name", name,
                    "messaging.operation.name", action,
                    "messaging.operation.type", action));
            job.ifPresent(claimed -> {
                all.put("messaging.message.id", Long.toString(claimed.id()));
                all.put("conclave.job.attempt", claimed.attempt());
            });
            return all;
        }

        /** Reports whether it is a term or a share. Those can last for days, so their spans have no parent or children. */
        public boolean isLongLived() {
            return type == Type.TERM || kind.equals("partitions");
        }

        /** Reports whether an outcome makes its span an error. A lock that is busy is an ordinary result. */
        public boolean isError(Outcome outcome) {
            return switch (outcome) {
                case FAILED, LOST, BURIED -> true;
                case TIMEOUT -> type == Type.JOB;
                default -> false;
            };
        }
    }

    /** The types of operations. Their texts, such as {@code conclave.lock.wait}, are the same in all clients. */
    enum Type {
        /** From the request for a lock to its response. */
        LOCK_WAIT,
        /** The code under a lock, a barrier or partitions, until its grant is released. */
        BLOCK,
        /** From the election to the end of the term. */
        TERM,
        /** From the start of a handler until its outcome is recorded or known. */
        JOB,
        /** From the request that adds a job to its response. */
        JOB_SEND,
        /** The loss of a hold, a term, a round or partitions. */
        BLOCK_LOST,
        /** The loss of a job whose handler has started. */
        JOB_LOST,
        /** The loss of a session. */
        SESSION_LOST,
        /** A balancer has begun to use expired instances. */
        SERVICE_LOST;

        private final String text =
                "conclave." + name().toLowerCase(Locale.ROOT).replace('_', '.');

        /** Reports whether such an operation has no duration. */
        public boolean isInstant() {
            return this == BLOCK_LOST || this == JOB_LOST || this == SESSION_LOST || this == SERVICE_LOST;
        }

        @Override
        public String toString() {
            return text;
        }
    }

    /** How an operation has ended. Its text is in lower case. */
    enum Outcome {
        OK,
        FAILED,
        /** Also a job whose outcome was not recorded, or whose handler was abandoned. */
        LOST,
        GRANTED,
        /** A lock was not granted in time, or a job has reached its time limit. */
        TIMEOUT,
        CANCELED,
        /** The job's ack has succeeded. */
        DONE,
        POSTPONED,
        BURIED,
        /** The worker has stopped, and the job keeps its attempt. */
        RETURNED,
        /** The enqueue is in the branch of a transaction that did not run. */
        SKIPPED;

        private final String text = name().toLowerCase(Locale.ROOT);

        @Override
        public String toString() {
            return text;
        }
    }
}
