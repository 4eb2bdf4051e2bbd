package io.github.conclavehq.conclave.spring;

import io.micrometer.observation.Observation;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityNotFoundException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.hibernate.engine.spi.SessionImplementor;
import org.jspecify.annotations.Nullable;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * With open-in-view, an entity manager outlasts transactions. Under a lock, it would return what it has loaded before,
 * and a later transaction would write what was changed under the lock. Either can lose an update.
 */
final class OpenInView {
    private static final boolean HAS_HIBERNATE = Transactions.isPresent("org.hibernate.Session");
    private static final String REMEDY = ", or set spring.jpa.open-in-view=false";

    private OpenInView() {}

    /** Runs a block with current entities, and fails if it leaves changes unwritten. */
    static @Nullable Object around(String method, Observation.CheckedCallable<@Nullable Object, Throwable> block)
            throws Throwable {
        List<EntityManager> managers = new ArrayList<>();
        for (Object resource :
                TransactionSynchronizationManager.getResourceMap().values()) {
            if (resource instanceof EntityManagerHolder holder) {
                require(HAS_HIBERNATE, method + " cannot refresh the request's entities; use Hibernate");
                managers.add(holder.getEntityManager());
            }
        }
        for (EntityManager manager : managers) {
            require(
                    !Entities.areDirty(manager),
                    "an entity was changed before the call of " + method + "; change it inside");
            Entities.refresh(manager);
        }
        Object result;
        boolean unwritten = false;
        try {
            result = block.call();
        } finally {
            for (EntityManager manager : managers) {
                unwritten |= Entities.discardChanges(manager);
            }
        }
        require(
                !unwritten,
                method
                        + " has changed an entity outside a transaction, and the change is discarded; add @Transactional");
        return result;
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new IllegalStateException(otherwise + REMEDY);
        }
    }

    /** This class is loaded only if Hibernate is present. */
    private static final class Entities {
        static boolean areDirty(EntityManager manager) {
            return manager.unwrap(SessionImplementor.class).isDirty();
        }

        static void refresh(EntityManager manager) {
            var context = manager.unwrap(SessionImplementor.class).getPersistenceContextInternal();
            for (Map.Entry<Object, ?> entry :
                    context.reentrantSafeEntityEntries().clone()) {
                try {
                    if (manager.contains(entry.getKey())) {
                        manager.refresh(entry.getKey());
                    }
                } catch (EntityNotFoundException e) {
                    manager.detach(entry.getKey());
                }
            }
        }

        /** Reports whether there were any. */
        static boolean discardChanges(EntityManager manager) {
            boolean dirty = true; // also if the check fails
            try {
                dirty = areDirty(manager);
                return dirty;
            } finally {
                if (dirty) {
                    manager.clear();
                }
            }
        }
    }
}
