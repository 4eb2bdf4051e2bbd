package io.github.conclavehq.conclave.shedlock;

import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** With {@code @EnableTransactionManagement}, ShedLock can unlock inside the task's transaction, before its commit. */
final class AfterTransaction {
    private static final boolean HAS_SPRING = hasSpring();

    private AfterTransaction() {}

    private static boolean hasSpring() {
        try {
            Class.forName("org.springframework.transaction.support.TransactionSynchronizationManager");
            return true;
        } catch (ClassNotFoundException e) {
            return false;
        }
    }

    /** Runs a step after the calling thread's transaction. It returns false, and does nothing, if there is none. */
    static boolean defer(Runnable step) {
        return HAS_SPRING && Deferred.register(step);
    }

    /** This class is loaded only if Spring is present. */
    private record Deferred(Runnable step) implements TransactionSynchronization {
        static boolean register(Runnable step) {
            if (!TransactionSynchronizationManager.isSynchronizationActive()) {
                return false;
            }
            TransactionSynchronizationManager.registerSynchronization(new Deferred(step));
            return true;
        }

        @Override
        public void afterCompletion(int status) {
            step.run();
        }
    }
}
