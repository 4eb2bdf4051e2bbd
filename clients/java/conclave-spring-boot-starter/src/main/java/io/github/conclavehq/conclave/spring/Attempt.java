package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Bury;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.Postpone;
import io.micrometer.observation.Observation;
import org.jspecify.annotations.Nullable;

/** Applies a listener's limits to one attempt of a job. */
final class Attempt {
    private @Nullable Thread thread = Thread.currentThread();

    private Attempt() {}

    static @Nullable Object run(
            Job job,
            ConclaveProperties.ListenerSettings settings,
            Observation.CheckedCallable<@Nullable Object, Throwable> code)
            throws Throwable {
        if (settings.maxAttempts() != null && job.attempt() > settings.maxAttempts()) { // after a timeout or a crash
            throw new Bury("the job has had its " + settings.maxAttempts() + " attempts");
        }
        Attempt attempt = new Attempt();
        if (settings.timeout() != null && !settings.timeout().isZero()) {
            job.onSignal(reason -> attempt.interrupt());
        }
        try {
            return code.call();
        } catch (Postpone | Bury e) {
            throw e;
        } catch (Throwable e) {
            if (settings.maxAttempts() != null && job.attempt() >= settings.maxAttempts()) {
                throw new Bury(e.toString(), e);
            }
            throw e;
        } finally {
            attempt.end();
        }
    }

    private synchronized void interrupt() {
        if (thread != null) {
            thread.interrupt();
        }
    }

    /** No interrupt may reach the thread's next job. The worker clears the flag. */
    private synchronized void end() {
        thread = null;
    }
}
