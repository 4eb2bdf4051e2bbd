package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Method;
import java.util.Optional;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Follows the transactions of all transaction managers that are beans. Spring itself does not tell whether a bound
 * connection belongs to the current transaction, or whether that has already committed.
 */
final class OpenTransactions implements BeanPostProcessor, PriorityOrdered {
    /** Returns the data source of the calling thread's innermost transaction, unless that has ended. */
    static Optional<DataSource> dataSource() {
        if (TransactionSynchronizationManager.isSynchronizationActive()) {
            for (TransactionSynchronization each : TransactionSynchronizationManager.getSynchronizations()) {
                if (each instanceof Mark mark && !mark.committed) {
                    return Optional.of(mark.dataSource);
                }
            }
        }
        return Optional.empty();
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof PlatformTransactionManager && bean instanceof ConfigurableTransactionManager manager) {
            Method getter =
                    ClassUtils.getMethodIfAvailable(bean.getClass(), "getDataSource"); // of JDBC, JPA or Hibernate
            if (getter != null) {
                manager.addListener(new Marker(manager, getter));
            }
        }
        return bean;
    }

    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    private record Marker(Object manager, Method getter) implements TransactionExecutionListener {
        @Override
        public void afterBegin(TransactionExecution transaction, @Nullable Throwable failure) {
            if (failure == null
                    && transaction.isNewTransaction()
                    && TransactionSynchronizationManager.isSynchronizationActive()
                    && ReflectionUtils.invokeMethod(getter, manager) instanceof DataSource dataSource
                    && TransactionSynchronizationManager.hasResource(dataSource)) {
                TransactionSynchronizationManager.registerSynchronization(new Mark(dataSource));
            }
        }
    }

    /** Spring suspends it with its transaction, and calls it before the application's callbacks. */
    private static final class Mark implements TransactionSynchronization, PriorityOrdered {
        final DataSource dataSource;
        boolean committed;

        Mark(DataSource dataSource) {
            this.dataSource = dataSource;
        }

        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }

        @Override
        public void afterCommit() {
            committed = true;
        }
    }
}
