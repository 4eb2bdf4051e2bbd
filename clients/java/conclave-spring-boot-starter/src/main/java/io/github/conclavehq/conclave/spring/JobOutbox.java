package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.sql.Outbox;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.function.SingletonSupplier;

/**
 * Adds jobs in the calling thread's transaction. A relay enqueues each of them once if that commits, and never
 * otherwise. It uses the data source that conclave.fence.data-source names, or else the primary one.
 */
public final class JobOutbox {
    private final Outbox outbox;
    private final JobBodies bodies;
    private final Supplier<DataSource> dataSource;

    JobOutbox(Outbox outbox, JobBodies bodies, Supplier<DataSource> dataSource) {
        this.outbox = outbox;
        this.bodies = bodies;
        this.dataSource = SingletonSupplier.of(dataSource);
    }

    /** Adds a job, whose body {@link JobBodies} converts. */
    public void add(String queue, Object body) {
        add(queue, body, UnaryOperator.identity());
    }

    /** Adds a job with options, such as {@code job -> job.delay(Duration.ofHours(1))}. */
    public void add(String queue, Object body, UnaryOperator<NewJob> options) {
        // After the commit, as in an AFTER_COMMIT listener, a transaction is still active, but its synchronization is
        // not.
        if (!TransactionSynchronizationManager.isActualTransactionActive()
                || !TransactionSynchronizationManager.isSynchronizationActive()
                || !TransactionSynchronizationManager.hasResource(dataSource.get())
                || TransactionSynchronizationManager.isCurrentTransactionReadOnly()) {
            throw new IllegalStateException(
                    "adding a job needs an open transaction of the outbox's data source that may write; use @Transactional");
        }
        NewJob job = options.apply(bodies.job(body));
        new JdbcTemplate(dataSource.get()).execute((ConnectionCallback<@Nullable Void>) connection -> {
            outbox.add(connection, queue, job);
            return null;
        });
    }
}
