package io.github.conclavehq.conclave.spring;

import java.util.Map;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;

/** Turns off the cache of Spring Cloud's balancer by default, which would keep a stopped instance for 35 s. */
final class BalancerDefaults implements ApplicationContextInitializer<ConfigurableApplicationContext> {
    @Override
    public void initialize(ConfigurableApplicationContext context) {
        if (context.getEnvironment().getProperty("conclave.discovery.enabled", Boolean.class, true)) {
            context.getEnvironment()
                    .getPropertySources()
                    .addLast(new MapPropertySource(
                            "conclave", Map.of("spring.cloud.loadbalancer.cache.enabled", "false")));
        }
    }
}
