package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.transport.Failure;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Certificates;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Logs in, and provides the token for requests. */
public final class Credentials {
    /** Leaves time for the password hash, even if the calls that wait for the login have short timeouts. */
    private static final double LOGIN_TIMEOUT_MS = 10_000;
    /** How many new tokens may be rejected in quick succession before a call fails. */
    private static final int MAX_REJECTIONS = 5;

    private static final double MIN_RENEWAL_PAUSE_MS = 250;
    private static final double MAX_RENEWAL_PAUSE_MS = 30_000;
    private static final Pattern JWT = Pattern.compile("[\\w-]+\\.[\\w-]+\\.[\\w-]*");

    /** The sessions with presence streams. They have no time for a login, so it is renewed ahead of its need. */
    public final AtomicInteger presenceSessions = new AtomicInteger();

    private final Rpc rpc;
    private final @Nullable Login login;
    /** One login per node, so that a silent node does not delay the calls that have failed over. */
    private final Map<Endpoint, CompletableFuture<Token>> pending = new HashMap<>();

    private final AtomicReference<@Nullable Token> token = new AtomicReference<>();

    /** A user and a password, or a file with an ID token. */
    public record Login(String user, String password, @Nullable Path idTokenFile) {}

    /** The result of a login. Its text is empty if authentication is disabled. */
    private record Token(String text, double lifetimeMs) {}

    /** One attempt with a token, which is empty if the client does not log in. */
    public interface Attempt<T> {
        T send(String token, double timeoutMs) throws Failure;
    }

    Credentials(Rpc rpc, @Nullable Login login) {
        this.rpc = rpc;
        this.login = login;
    }

    /**
     * Makes an attempt with a valid token. If the node rejects the token, it calls {@code rejected}, logs in and makes
     * the attempt again. Without that callback, the caller repeats it.
     */
    public <T> T authorize(
            Endpoint node, Signal signal, double timeoutMs, @Nullable Runnable rejected, Attempt<T> attempt)
            throws Failure {
        if (login == null) {
            return attempt.send("", timeoutMs);
        }
        double deadline = Time.ms() + timeoutMs;
        for (Backoff rejections = new Backoff(); ; ) {
            Token current = token.get();
            Token used = current != null ? current : awaitLogin(node, signal, deadline - Time.ms(), null);
            double sent = Time.ms();
            try {
                return attempt.send(used.text(), Math.max(1, deadline - sent));
            } catch (Failure failure) {
                // Without a token, the node takes the user from the client certificate.
                if (!Errors.is(failure.error, Reason.UNAUTHENTICATED)
                        && !(used.text().isEmpty() && Errors.is(failure.error, Reason.PERMISSION_DENIED))) {
                    throw failure;
                }
                token.compareAndSet(used, null); // keeps a newer one
                if (Time.ms() - sent > 1000) {
                    rejections.reset(); // a wait has outlived its token
                }
                if (rejected == null || rejections.failures() == MAX_REJECTIONS) {
                    throw failure;
                }
                rejected.run();
                rpc.log.debug("logging in again at " + node.url + ": " + failure.getMessage());
                signal.pause(rejections.next(1));
            }
        }
    }

    private Token awaitLogin(Endpoint node, Signal signal, double timeoutMs, @Nullable Token outdated) throws Failure {
        CompletableFuture<Token> earlier;
        CompletableFuture<Token> shared;
        synchronized (this) {
            Token current = token.get();
            if (current != null && current != outdated) {
                return current;
            }
            earlier = pending.get(node);
            shared = earlier == null || earlier.isDone() ? rpc.threads.supply(() -> logIn(node)) : earlier;
            pending.put(node, shared);
        }
        if (!signal.await(shared, timeoutMs)) {
            throw Failure.unavailable("the login at " + node.url + " timed out; it requires a quorum");
        }
        try {
            return shared.join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof Failure failure) {
                throw failure.unsent(shared == earlier);
            }
            throw e;
        }
    }

    private Token logIn(Endpoint node) {
        Token fresh = new Token("", Time.FOREVER);
        try {
            Wire.LoginResponse response = node.logIn(request(), rpc.stopped, LOGIN_TIMEOUT_MS);
            Duration ttl = response.ttl != null || response.expires == null
                    ? response.ttl
                    : Duration.between(Instant.now(), response.expires);
            fresh = new Token(response.token, ttl == null ? Time.FOREVER : (double) ttl.toMillis());
        } catch (Failure failure) {
            if (!Errors.is(failure.error, Reason.AUTH_DISABLED)) {
                throw new CompletionException(failure);
            }
        }
        token.set(fresh);
        if (fresh.lifetimeMs() != Time.FOREVER) {
            scheduleRenewal(fresh, fresh.lifetimeMs() / 2, 0);
        }
        return fresh;
    }

    private Wire.LoginRequest request() throws Failure {
        Path file = Objects.requireNonNull(login).idTokenFile();
        if (file == null) {
            return new Wire.LoginRequest().name(login.user()).password(login.password());
        }
        try {
            String jwt = Certificates.read(file, 16 << 10).strip();
            if (!JWT.matcher(jwt).matches()) { // it may be another secret
                throw new IOException(file + " must contain one JWT and nothing else");
            }
            return new Wire.LoginRequest().idToken(jwt);
        } catch (IOException e) {
            throw new Failure(Errors.of(Reason.UNAUTHENTICATED, "cannot read the ID token: " + e.getMessage(), e));
        }
    }

    private void scheduleRenewal(Token old, double delayMs, int failures) {
        Signal due = new Signal(rpc.stopped);
        due.abortAfter(rpc.threads, Math.max(delayMs, MIN_RENEWAL_PAUSE_MS), Errors::timedOut);
        due.listen(reason -> {
            due.close();
            if (token.get() == old && !rpc.stopped.aborted()) {
                rpc.threads.run(() -> renew(old, failures));
            }
        });
    }

    /** Replaces a login, at one node after another. The old token stays in use meanwhile. */
    private void renew(Token old, int failures) {
        boolean hasIdToken = Objects.requireNonNull(login).idTokenFile() != null;
        double pauseMs = Math.min(old.lifetimeMs() / 20, MAX_RENEWAL_PAUSE_MS);
        if (!hasIdToken && presenceSessions.get() == 0) {
            scheduleRenewal(old, pauseMs, failures);
            return;
        }
        List<Endpoint> all = rpc.endpoints.all;
        Endpoint node = all.get((all.indexOf(rpc.endpoints.current().node()) + failures) % all.size());
        try {
            awaitLogin(node, rpc.stopped, Time.FOREVER, old);
        } catch (Failure failure) {
            boolean first = failures == 0 && !rpc.stopped.aborted();
            rpc.log.retry(first, "cannot renew the login, so the current one stays in use: " + failure.getMessage());
            // The file may get a new token, but repeating a wrong password would lock the user out.
            if (hasIdToken || failure.retryable()) {
                scheduleRenewal(old, pauseMs, failures + 1);
            }
        }
    }
}
