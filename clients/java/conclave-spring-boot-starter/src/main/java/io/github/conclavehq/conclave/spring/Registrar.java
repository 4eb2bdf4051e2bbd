package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Loop;
import io.github.conclavehq.conclave.Registration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.core.env.Environment;

/** Registers the web server once the application is ready, and drains it before the web server stops. */
final class Registrar extends Loops implements ApplicationListener<ApplicationReadyEvent> {
    private static final Log LOG = LogFactory.getLog(Registrar.class);

    /** The time in which the balancers of other applications learn that this instance is draining. */
    private static final int DRAIN_SECONDS = 2;

    private final Conclave client;
    private final ApplicationContext context;
    private final ConclaveProperties.DiscoverySettings settings;

    Registrar(Conclave client, ApplicationContext context, ConclaveProperties.DiscoverySettings settings) {
        super(context);
        this.client = client;
        this.context = context;
        this.settings = settings;
    }

    @Override
    public void onApplicationEvent(ApplicationReadyEvent event) {
        if (event.getApplicationContext() == context
                && context.getEnvironment().containsProperty("local.server.port")) {
            add(this::register);
        }
    }

    private Registration register() {
        Environment environment = context.getEnvironment();
        String service = environment.getProperty("spring.application.name", "");
        if (service.isEmpty()) {
            throw new IllegalStateException("set spring.application.name, or conclave.discovery.register=false");
        }
        String host = settings.host() != null
                ? settings.host()
                : environment.getRequiredProperty("spring.cloud.client.ip-address");
        String address =
                (host.contains(":") ? "[" + host + "]" : host) + ":" + environment.getProperty("local.server.port");
        boolean hasKey = Stream.of("bundle", "key-store", "certificate")
                .anyMatch(name -> environment.containsProperty("server.ssl." + name));
        boolean secure = hasKey && environment.getProperty("server.ssl.enabled", Boolean.class, true);
        return client.registry()
                .instance(service, address)
                .zone(settings.zone())
                .metadata(secure ? Map.of(Services.SECURE, "true") : Map.of())
                .metadata(settings.metadata())
                .registerInBackground();
    }

    @Override
    void end(Loop loop) {
        try (loop) {
            if (loop instanceof Registration registration && registration.isRegistered()) {
                registration.drain();
                TimeUnit.SECONDS.sleep(DRAIN_SECONDS);
            }
        } catch (ConclaveException e) {
            LOG.warn("cannot drain " + loop + ": " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
