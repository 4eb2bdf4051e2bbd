package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.junit.TestServer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.util.ClassUtils;

/** Gives the context of a test with {@code @ConclaveTest} a namespace on a temporary node, and its sandbox as a bean. */
final class Sandboxes implements ContextCustomizerFactory {
    /** The name of the sandbox's bean. A constant does not load this class, which needs spring-test. */
    static final String BEAN = "conclaveSandbox";

    /** It is a name, because a test need not have conclave-junit. */
    private static final String ANNOTATION = "io.github.conclavehq.conclave.junit.ConclaveTest";

    @Override
    public @Nullable ContextCustomizer createContextCustomizer(
            Class<?> test, List<ContextConfigurationAttributes> attributes) {
        boolean wanted = MergedAnnotations.search(MergedAnnotations.SearchStrategy.TYPE_HIERARCHY)
                .withEnclosingClasses(ClassUtils::isInnerClass)
                .from(test)
                .isPresent(ANNOTATION);
        return wanted ? new Customizer() : null;
    }

    /** All instances are equal, so that tests can share a cached context. */
    private record Customizer() implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            BeanDefinitionRegistry beans = (BeanDefinitionRegistry) context.getBeanFactory();
            beans.registerBeanDefinition(BEAN, new RootBeanDefinition(Sandbox.class, () -> TestServer.shared()
                    .sandbox()));
            // This replaces the starter's client, and so ignores the application's endpoints and credentials.
            beans.registerBeanDefinition(
                    "conclaveTest", new RootBeanDefinition(Conclave.class, () -> connect(context)));
            beans.getBeanDefinition("conclaveTest").setPrimary(true);
        }

        private static Conclave connect(ConfigurableApplicationContext context) {
            ClientBuilder builder = context.getBean(Sandbox.class).builder();
            context.getBeanProvider(ConclaveProperties.class).ifAvailable(properties -> properties.configure(builder));
            context.getBeanProvider(Observations.class).ifAvailable(builder::observer);
            return builder.build();
        }
    }
}
