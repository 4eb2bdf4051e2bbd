package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.TreeSet;

/** Issues the request IDs that make retries idempotent. */
public final class RequestIds {
    /** How far the oldest open request may hold back done_below before a new client ID is used. */
    private static final int MAX_LAG = 1024;

    private static final SecureRandom SYSTEM = systemGenerator();

    private String client = "";
    private long next;
    private final TreeSet<Long> open = new TreeSet<>();

    /** On Unix, each value depends on the operating system's generator, so copies of a process get different ones. */
    private static SecureRandom systemGenerator() {
        try {
            return SecureRandom.getInstance("NativePRNGNonBlocking");
        } catch (NoSuchAlgorithmException e) {
            return new SecureRandom();
        }
    }

    /** Unlike nextBytes, generateSeed has no buffer that a restored checkpoint would inherit. */
    public static byte[] random(int bytes) {
        return SYSTEM.generateSeed(bytes);
    }

    /** Returns an ID. Call {@link #end} when its request will not be sent again. */
    synchronized Wire.RequestId begin() {
        if (client.isEmpty() || (!open.isEmpty() && next - open.first() >= MAX_LAG)) {
            client = Base64.getUrlEncoder().encodeToString(random(12));
            next = 1;
            open.clear();
        }
        open.add(next);
        return new Wire.RequestId().client(client).sequence(next++).doneBelow(open.first());
    }

    synchronized void end(Wire.RequestId id) {
        if (id.client.equals(client)) {
            open.remove(id.sequence);
        }
    }

    /** Makes later requests use another client ID than that of an earlier one. */
    synchronized void retire(Wire.RequestId id) {
        if (id.client.equals(client)) {
            client = "";
        }
    }
}
