package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Connects Spring Cloud to the registry. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(DiscoveryClient.class)
@ConditionalOnProperty(
        name = {"conclave.discovery.enabled", "spring.cloud.discovery.enabled"},
        matchIfMissing = true)
class DiscoveryConfiguration {
    @Bean
    Services conclaveDiscoveryClient(Conclave client) {
        return new Services(client);
    }

    @Bean
    BalancedCalls conclaveBalancedCalls(Services services) {
        return new BalancedCalls(services);
    }

    @Bean
    @ConditionalOnProperty(
            name = {"conclave.discovery.register", "spring.cloud.service-registry.auto-registration.enabled"},
            matchIfMissing = true)
    Registrar conclaveRegistrar(Conclave client, ApplicationContext context, ConclaveProperties properties) {
        return new Registrar(client, context, properties.discovery());
    }

    @Bean
    @ConditionalOnClass(name = "reactor.core.publisher.Flux")
    ReactiveDiscoveryClient conclaveReactiveDiscoveryClient(Services services) {
        return new ReactiveServices(services);
    }

    /** The first call for a service can block, so none runs on an event loop. */
    private record ReactiveServices(Services services) implements ReactiveDiscoveryClient {
        @Override
        public String description() {
            return services.description();
        }

        @Override
        public int getOrder() {
            return services.getOrder();
        }

        @Override
        public Mono<Void> reactiveProbe() {
            return Mono.empty();
        }

        @Override
        public Flux<ServiceInstance> getInstances(String service) {
            return Flux.defer(() -> Flux.fromIterable(services.getInstances(service)))
                    .subscribeOn(Schedulers.boundedElastic());
        }

        @Override
        public Flux<String> getServices() {
            return Flux.defer(() -> Flux.fromIterable(services.getServices())).subscribeOn(Schedulers.boundedElastic());
        }
    }
}
