package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.sql.Outbox;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLContext;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.core.JdbcTemplate;

/** Provides the client, and makes the annotations work. Nothing here waits for the cluster at startup. */
@AutoConfiguration
@EnableConfigurationProperties(ConclaveProperties.class)
@Import({
    Advisors.class,
    AnnotatedMethods.class,
    AopAutoConfiguration.class,
    Blocks.class,
    Fencing.class,
    Fencing.Wrapper.class,
    JobBodies.class,
    JobListeners.class,
    Leaders.class,
    Locks.class,
    Observations.class,
    OpenBlocks.class,
    DiscoveryConfiguration.class,
    ShedLockConfiguration.class
})
public final class ConclaveAutoConfiguration {
    ConclaveAutoConfiguration() {}

    @Bean
    @ConditionalOnMissingBean
    Conclave conclave(
            ConclaveProperties properties,
            Environment environment,
            ObjectProvider<SslBundles> bundles,
            Observations observations) {
        ClientBuilder builder = properties.builder().observer(observations);
        String application = environment.getProperty("spring.application.name", "");
        if (!application.isEmpty()) {
            builder.identity(application);
        }
        String bundle = properties.sslBundle();
        if (bundle != null) {
            AtomicReference<SSLContext> context =
                    new AtomicReference<>(bundles.getObject().getBundle(bundle).createSslContext());
            bundles.getObject().addBundleUpdateHandler(bundle, updated -> context.set(updated.createSslContext()));
            builder.sslContext(context::get);
        }
        return builder.build();
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(JdbcTemplate.class)
    static class Jdbc {
        @Bean
        static OpenTransactions conclaveOpenTransactions() {
            return new OpenTransactions();
        }

        @Bean
        static TransactionsInView conclaveTransactionsInView() {
            return new TransactionsInView();
        }

        @Bean
        JobOutbox conclaveJobOutbox(Conclave client, JobBodies bodies, ConclaveProperties properties) {
            return new JobOutbox(new Outbox(client::jobHeaders), bodies, properties.listeners());
        }
    }
}
