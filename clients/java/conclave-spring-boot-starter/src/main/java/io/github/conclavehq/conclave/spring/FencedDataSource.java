package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Modifier;
import java.sql.Connection;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.Ordered;
import org.springframework.util.function.SingletonSupplier;

/** Fences the connections of one bean. It keeps the bean's class, by which others may inject it. */
final class FencedDataSource implements BeanPostProcessor, Ordered {
    static final String PROPERTY = "conclave.fence.data-source";

    private final String name;
    private final Supplier<Fencing> fencing;

    FencedDataSource(String name, ObjectProvider<Fencing> fencing) {
        this.name = name;
        this.fencing = SingletonSupplier.of(fencing::getObject);
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        if (!beanName.equals(name) || !(bean instanceof DataSource)) {
            return bean;
        }
        ProxyFactory proxy = new ProxyFactory(bean);
        proxy.setProxyTargetClass(!Modifier.isFinal(bean.getClass().getModifiers()));
        proxy.addAdvice((MethodInterceptor) call -> {
            Object result = call.proceed();
            return result instanceof Connection connection
                            && call.getMethod().getName().equals("getConnection")
                    ? fencing.get().wrap(connection)
                    : result;
        });
        return proxy.getProxy(bean.getClass().getClassLoader());
    }

    /** A data source that an unordered post-processor needs must be fenced too. */
    @Override
    public int getOrder() {
        return Ordered.LOWEST_PRECEDENCE;
    }
}
