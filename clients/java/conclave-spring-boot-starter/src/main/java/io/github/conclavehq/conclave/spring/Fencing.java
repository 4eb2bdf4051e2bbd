package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import io.github.conclavehq.conclave.sql.Fence;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.sql.Connection;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.util.Assert;
import org.springframework.util.function.SingletonSupplier;

/**
 * Decides which holds and terms the data source fences: all exclusive ones, except those of annotations and of
 * ShedLock's tasks that opt out.
 */
final class Fencing {
    private static final String PROPERTY = "conclave.fence.data-source";

    private final ConclaveProperties.FenceSettings settings;
    private final Set<Tenure> unfenced = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
    private final Fence fence;

    Fencing(ConclaveProperties properties, ListableBeanFactory beans) {
        settings = properties.fence();
        String name = settings.dataSource();
        if (name != null && !(beans.containsBeanDefinition(name) && beans.isTypeMatch(name, DataSource.class))) {
            throw new IllegalStateException(PROPERTY
                    + " must be the name of a DataSource bean, and no alias, but there is none named \"" + name + "\"");
        }
        if (Boolean.TRUE.equals(settings.shedlock())) {
            requireFor("conclave.fence.shedlock");
        }
        Fence selective = Fence.create().only(this::applies);
        fence = settings.idleTimeout() == null
                ? selective.keepIdleTransactions()
                : selective.idleTimeout(settings.idleTimeout());
    }

    /** Interprets the attribute {@code fenced}, which is an array so that it can be absent. */
    boolean isWanted(boolean[] fenced, Method method) {
        Assert.state(fenced.length <= 1, () -> method + " must have one value for fenced");
        if (fenced.length == 1 && fenced[0]) {
            requireFor(method);
        }
        return fenced.length == 0 || fenced[0];
    }

    private void requireFor(Object user) {
        if (settings.dataSource() == null) {
            throw new IllegalStateException(
                    user + " is fenced, so set " + PROPERTY + " to the name of a DataSource bean, such as dataSource");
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
        String prefix = ConclaveLockProvider.PREFIX;
        return !tenure.name().startsWith(prefix)
                || !(Boolean.FALSE.equals(settings.shedlock())
                        || settings.unfencedTasks().contains(tenure.name().substring(prefix.length())));
    }

    /** Fences the connections of one bean. It keeps the bean's class, by which others may inject it. */
    static final class Wrapper implements BeanPostProcessor, Ordered {
        private final String name;
        private final Supplier<Fencing> fencing;

        Wrapper(Environment environment, ObjectProvider<Fencing> fencing, ConfigurableListableBeanFactory beans) {
            name = environment.getProperty(PROPERTY, "");
            Assert.state(!beans.containsSingleton(name), name + " is too early to fence; let no post-processor use it");
            this.fencing = SingletonSupplier.of(fencing::getObject);
        }

        @Override
        public Object postProcessAfterInitialization(Object bean, String beanName) {
            if (!beanName.equals(name) || !(bean instanceof DataSource)) {
                return bean;
            }
            // Transaction managers unwrap it, so the fence would not see their commits.
            Assert.state(
                    !bean.getClass().getSimpleName().equals("TransactionAwareDataSourceProxy"),
                    PROPERTY + " must name the pool's bean, not its TransactionAwareDataSourceProxy");
            ProxyFactory proxy = new ProxyFactory(bean);
            proxy.setProxyTargetClass(!Modifier.isFinal(bean.getClass().getModifiers()));
            proxy.addAdvice((MethodInterceptor) call -> {
                Object result = call.proceed();
                boolean isNew = call.getMethod().getName().equals("getConnection");
                return isNew ? fencing.get().fence.connection((Connection) result) : result;
            });
            return proxy.getProxy(bean.getClass().getClassLoader());
        }

        /** A data source that an unordered post-processor needs must be fenced too. */
        @Override
        public int getOrder() {
            return Ordered.LOWEST_PRECEDENCE;
        }
    }
}
