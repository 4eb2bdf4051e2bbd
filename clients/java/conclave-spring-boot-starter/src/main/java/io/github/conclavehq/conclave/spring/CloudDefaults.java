package io.github.conclavehq.conclave.spring;

import java.util.Map;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;

/**
 * Changes two defaults of Spring Cloud. Its balancer's cache would keep a stopped instance for 35 s, and its health
 * indicator would wait for Conclave during an outage.
 */
final class CloudDefaults implements ApplicationContextInitializer<ConfigurableApplicationContext> {
    @Override
    public void initialize(ConfigurableApplicationContext context) {
        if (context.getEnvironment().getProperty("conclave.discovery.enabled", Boolean.class, true)) {
            context.getEnvironment()
                    .getPropertySources()
                    .addLast(new MapPropertySource(
                            "conclave",
                            Map.of(
                                    "spring.cloud.loadbalancer.cache.enabled",
                                    "false",
                                    "spring.cloud.discovery.client.health-indicator.use-services-query",
                                    "false")));
        }
    }
}
