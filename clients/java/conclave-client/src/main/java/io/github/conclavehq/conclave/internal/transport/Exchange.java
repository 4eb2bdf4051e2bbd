package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** One attempt of a call or a stream in a pipeline. One thread at a time takes its replies. */
final class Exchange {
    final Request<?> request;
    final byte[] body;
    final double deadline;
    final Runnable sending;
    /** The pipeline's lock protects these two. The frame is 0 until the request is being written. */
    long id;

    long frame;

    /** Has replies, and a failure as the last item. The node's flow control bounds it. */
    private final Queue<Object> inbox = new ConcurrentLinkedQueue<>();

    private volatile @Nullable Thread taker;

    Exchange(Request<?> request, byte[] body, double deadline, Runnable sending) {
        this.request = request;
        this.body = body;
        this.deadline = deadline;
        this.sending = sending;
    }

    void deliver(Frames.Reply reply) {
        inbox.add(reply);
        LockSupport.unpark(taker);
    }

    void fail(Failure failure) {
        inbox.add(failure);
        LockSupport.unpark(taker);
    }

    /** Returns the next reply, or null if the signal, an interrupt or the time ends the wait for it. */
    Frames.@Nullable Reply take(Signal signal, double until) throws Failure {
        if (inbox.isEmpty()) {
            await(signal, until);
        }
        Object next = inbox.poll();
        if (next instanceof Failure failure) {
            throw failure;
        }
        return (Frames.Reply) next;
    }

    private void await(Signal signal, double until) {
        Thread self = Thread.currentThread();
        Consumer<ConclaveException> wake = reason -> LockSupport.unpark(self);
        taker = self;
        signal.listen(wake);
        while (inbox.isEmpty() && !signal.aborted() && !self.isInterrupted() && Time.ms() < until) {
            LockSupport.parkNanos(this, (long) (Math.min(until - Time.ms(), Args.DAY_MS) * 1e6));
        }
        signal.remove(wake);
        taker = null;
    }
}
