package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.sql.Outbox;
import java.util.function.UnaryOperator;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Adds jobs in the calling thread's transaction. A relay enqueues each of them once if that commits, and never
 * otherwise. The row goes to that transaction's data source.
 */
public final class JobOutbox {
    private final Outbox outbox;
    private final JobBodies bodies;
    private final ConclaveProperties.ListenerSettings listeners;

    JobOutbox(Outbox outbox, JobBodies bodies, ConclaveProperties.ListenerSettings listeners) {
        this.outbox = outbox;
        this.bodies = bodies;
        this.listeners = listeners;
    }

    /** Adds a job, whose body {@link JobBodies} converts. */
    public void add(String queue, Object body) {
        add(queue, body, UnaryOperator.identity());
    }

    /** Adds a job with options, such as {@code job -> job.delay(Duration.ofHours(1))}. */
    public void add(String queue, Object body, UnaryOperator<NewJob> options) {
        DataSource dataSource = OpenTransactions.dataSource()
                .filter(open -> !TransactionSynchronizationManager.isCurrentTransactionReadOnly())
                .orElseThrow(() -> new IllegalStateException(
                        "adding a job needs an open transaction that may write, of a JDBC or JPA transaction manager"
                                + " that is a bean; use @Transactional, with REQUIRES_NEW after a commit"));
        NewJob job = options.apply(
                body instanceof NewJob own ? own : listeners.of(queue, 0).withAttempts(bodies.job(body)));
        new JdbcTemplate(dataSource).execute((ConnectionCallback<@Nullable Void>) connection -> {
            outbox.add(connection, queue, job);
            return null;
        });
    }
}
