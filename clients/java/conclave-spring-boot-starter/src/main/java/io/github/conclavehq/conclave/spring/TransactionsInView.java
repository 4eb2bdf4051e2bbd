package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Tenure;
import java.lang.reflect.Method;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Applies the rule of {@link OpenInView} to the locks that no annotation has taken, such as those of the client. */
final class TransactionsInView implements BeanPostProcessor, PriorityOrdered {
    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean instanceof ConfigurableTransactionManager manager) {
            Method getter = ClassUtils.getMethodIfAvailable(bean.getClass(), "getEntityManagerFactory");
            if (getter != null) {
                manager.addListener(new Check(manager, getter));
            }
        }
        return bean;
    }

    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    private record Check(Object manager, Method getter) implements TransactionExecutionListener {
        /** An entity manager that is bound at this point is older than the transaction, which would adopt it. */
        @Override
        public void beforeBegin(TransactionExecution transaction) {
            for (Tenure tenure : Tenure.ofCurrentThread()) {
                if (tenure.isExclusive()
                        && transaction.isNewTransaction()
                        && TransactionSynchronizationManager.hasResource(
                                ReflectionUtils.invokeMethod(getter, manager))) {
                    throw new IllegalStateException("a transaction under " + tenure
                            + " would use a request's entity manager, " + OpenInView.REMEDY);
                }
            }
        }
    }
}
