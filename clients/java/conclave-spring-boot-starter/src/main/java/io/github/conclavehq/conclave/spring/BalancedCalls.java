package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.internal.registry.FollowedService;
import io.github.conclavehq.conclave.internal.util.Time;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.net.http.HttpConnectTimeoutException;
import java.util.Locale;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.CompletionContext;
import org.springframework.cloud.client.loadbalancer.LoadBalancerLifecycle;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;
import org.springframework.cloud.client.loadbalancer.TimedRequestContext;

/** Reports the requests of Spring Cloud's balancer, so that {@link Services} leaves out the instances that fail. */
final class BalancedCalls implements LoadBalancerLifecycle<Object, Object, ServiceInstance> {
    private static final int MAX_CAUSES = 16;

    private final Services services;

    BalancedCalls(Services services) {
        this.services = services;
    }

    @Override
    public void onStart(Request<Object> request) {}

    @Override
    public void onStartRequest(Request<Object> request, Response<ServiceInstance> chosen) {
        if (request != null && request.getContext() instanceof TimedRequestContext timed) {
            timed.setRequestStartTime(System.nanoTime()); // as Spring Cloud's own metrics do
        }
        at(chosen, (service, address) -> service.pool().sent(address, Time.ms()));
    }

    @Override
    public void onComplete(CompletionContext<Object, ServiceInstance, Object> end) {
        Throwable error = end.getThrowable();
        at(end.getLoadBalancerResponse(), (service, address) -> {
            if (end.status() == CompletionContext.Status.SUCCESS) {
                service.pool().responded(address, elapsedMs(end.getLoadBalancerRequest()));
            } else if (causes(error).anyMatch(BalancedCalls::isFailedConnection)) {
                service.failed(address, error);
            } else if (causes(error).noneMatch(BalancedCalls::isTimeout)) {
                service.pool().withdraw(address);
            }
        });
    }

    private void at(@Nullable Response<ServiceInstance> chosen, BiConsumer<FollowedService, String> record) {
        ServiceInstance instance = chosen == null ? null : chosen.getServer();
        FollowedService service = instance == null ? null : services.followed(instance.getServiceId());
        if (service != null) {
            record.accept(service, instance.getHost() + ":" + instance.getPort());
        }
    }

    private static double elapsedMs(@Nullable Request<Object> request) {
        return request != null
                        && request.getContext() instanceof TimedRequestContext timed
                        && timed.getRequestStartTime() != 0
                ? (System.nanoTime() - timed.getRequestStartTime()) / 1e6
                : 0;
    }

    private static Stream<Throwable> causes(@Nullable Throwable error) {
        return Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(MAX_CAUSES);
    }

    private static boolean isFailedConnection(Throwable error) {
        return error instanceof SocketException
                || error instanceof UnknownHostException
                || error instanceof HttpConnectTimeoutException
                || (error instanceof SocketTimeoutException
                        && String.valueOf(error.getMessage())
                                .toLowerCase(Locale.ROOT)
                                .contains("connect"));
    }

    /** Each HTTP library has its own classes for that. */
    private static boolean isTimeout(Throwable error) {
        return error.getClass().getSimpleName().matches(".*(Timeout|Interrupted|Cancellation).*");
    }
}
