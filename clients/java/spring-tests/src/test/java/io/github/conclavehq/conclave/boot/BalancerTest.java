package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.cloud.loadbalancer.config.BlockingLoadBalancerClientAutoConfiguration;
import org.springframework.cloud.loadbalancer.config.LoadBalancerAutoConfiguration;

/** Spring Cloud's balancer with the rules of the client's own. The requests are functions, and use no network. */
@ConclaveTest
class BalancerTest {
    @ImportAutoConfiguration({LoadBalancerAutoConfiguration.class, BlockingLoadBalancerClientAutoConfiguration.class})
    static class Balanced {}

    @Test
    void leavesAnInstanceThatTimesOut(Sandbox sandbox) throws Exception {
        for (int port = 1; port <= 3; port++) {
            sandbox.client().registry().instance("web", "127.0.0.1:" + port).register();
        }
        try (var context = Applications.on(sandbox, Applications.Plain.class, Balanced.class)
                .run()) {
            LoadBalancerClient balancer = context.getBean(LoadBalancerClient.class);
            int timeouts = 0;
            for (int i = 0; i < 150; i++) {
                boolean paused = i >= 30;
                try {
                    balancer.execute("web", instance -> {
                        if (paused && instance.getPort() == 1) {
                            throw new SocketTimeoutException("Read timed out");
                        }
                        return "ok";
                    });
                } catch (IOException e) {
                    timeouts++;
                }
                Thread.sleep(10);
            }
            assertTrue(timeouts > 0 && timeouts <= 10, timeouts + " requests have timed out");
        }
    }

    @Test
    void usesAnExpiredInstanceUntilItFails(Sandbox sandbox) throws Exception {
        try (var context = Applications.on(sandbox, Applications.Plain.class, Balanced.class)
                .run()) {
            LoadBalancerClient balancer = context.getBean(LoadBalancerClient.class);
            DiscoveryClient discovery = context.getBean(DiscoveryClient.class);
            assertEquals(List.of(), discovery.getInstances("web"));
            sandbox.client().call("LeaseService/GrantLease", "{\"leaseId\":77,\"ttl\":\"4s\"}");
            sandbox.client()
                    .call(
                            "RegistryService/RegisterInstance",
                            "{\"instance\":{\"service\":\"web\",\"id\":\"a\",\"address\":\"127.0.0.1:1\",\"leaseId\":77}}");
            eventually(() -> sandbox.client().registry().instances("web").isEmpty());
            try (var marker =
                    sandbox.client().registry().instance("web", "127.0.0.1:2").register()) {
                eventually(() -> ports(discovery).equals(List.of(2)));
            }
            eventually(() -> ports(discovery).equals(List.of(1)));
            assertThrows(
                    ConnectException.class,
                    () -> balancer.execute("web", instance -> {
                        throw new ConnectException("Connection refused");
                    }));
            assertEquals(List.of(), ports(discovery));
        }
    }

    private static List<Integer> ports(DiscoveryClient discovery) {
        return discovery.getInstances("web").stream()
                .map(ServiceInstance::getPort)
                .toList();
    }
}
