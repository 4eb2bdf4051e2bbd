package io.github.conclavehq.conclave.boot;

import io.github.conclavehq.conclave.Conclave;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.ssl.SslAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;

/** The properties {@code secure.*} have a cluster with mTLS, which a test with a sandbox could not reach. */
@Timeout(120)
final class SslBundleTest {
    @ImportAutoConfiguration(SslAutoConfiguration.class)
    static class Bundles {}

    @Test
    void sslBundleHasTheCertificates() {
        try (var context = new SpringApplicationBuilder(Applications.Plain.class, Bundles.class)
                .run(
                        "--spring.main.web-application-type=none",
                        "--spring.cloud.compatibility-verifier.enabled=false",
                        "--spring.ssl.bundle.pem.own.truststore.certificate=file:${secure.CONCLAVE_CACERT}",
                        "--spring.ssl.bundle.pem.own.keystore.certificate=file:${secure.CONCLAVE_CERT}",
                        "--spring.ssl.bundle.pem.own.keystore.private-key=file:${secure.CONCLAVE_KEY}",
                        "--conclave.ssl-bundle=own",
                        "--conclave.endpoints=${secure.CONCLAVE_ENDPOINTS}",
                        "--conclave.user=${secure.CONCLAVE_USER}",
                        "--conclave.password=${secure.CONCLAVE_PASSWORD}")) {
            context.getBean(Conclave.class).mutex("bundle").run(hold -> hold.verify());
        }
    }
}
