package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import io.github.conclavehq.conclave.sql.Fence;
import java.sql.Connection;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import javax.sql.DataSource;
import org.springframework.beans.factory.ListableBeanFactory;

/**
 * Decides which holds and terms the data source fences: all exclusive ones, except those of annotations and of
 * ShedLock's tasks that do not ask for it.
 */
final class Fencing {
    private final ConclaveProperties.FenceSettings settings;
    private final Set<Tenure> unfenced = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
    private final Fence fence;

    Fencing(ConclaveProperties properties, ListableBeanFactory beans) {
        settings = properties.fence();
        String name = settings.dataSource();
        if (name != null && !(beans.containsBeanDefinition(name) && beans.isTypeMatch(name, DataSource.class))) {
            throw new IllegalStateException(FencedDataSource.PROPERTY
                    + " must be the name of a DataSource bean, and no alias, but there is none named \"" + name + "\"");
        }
        if (settings.shedlock()) {
            requireFor("conclave.fence.shedlock");
        }
        Fence selective = Fence.create().only(this::applies);
        fence = settings.idleTimeout() == null ? selective : selective.idleTimeout(settings.idleTimeout());
    }

    void requireFor(Object user) {
        if (settings.dataSource() == null) {
            throw new IllegalStateException(user + " is fenced, so set " + FencedDataSource.PROPERTY
                    + " to the name of a DataSource bean, such as dataSource");
        }
    }

    void set(Tenure tenure, boolean fenced) {
        if (fenced) {
            unfenced.remove(tenure);
        } else {
            unfenced.add(tenure);
        }
    }

    private boolean applies(Tenure tenure) {
        if (unfenced.contains(tenure) || !tenure.isExclusive()) {
            return false;
        }
        return settings.shedlock() || !tenure.name().startsWith(ConclaveLockProvider.PREFIX);
    }

    Connection wrap(Connection connection) {
        return fence.connection(connection);
    }
}
