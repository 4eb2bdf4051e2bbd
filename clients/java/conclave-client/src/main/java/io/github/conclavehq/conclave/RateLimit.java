package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;

/** A token bucket that all clients share. Waiters are served in order. */
public final class RateLimit {
    private static final int MAX_TOKENS = 100_000_000;
    /** How long an interrupted call tries to return its tokens. */
    private static final double REFUND_MS = 2000;

    private final Caller caller;
    private final String name;
    private final Wire.Rate rate;

    RateLimit(Caller caller, String name, Wire.Rate rate) {
        this.caller = caller;
        this.name = Args.name("the name of a rate limit", name);
        this.rate = rate;
    }

    static Wire.Rate rate(int tokens, Duration period) {
        Args.millis("the period", period, 1, Args.YEAR_MS);
        return new Wire.Rate()
                .tokens(Args.count("the number of tokens", tokens, MAX_TOKENS))
                .period(period);
    }

    /** Returns a copy whose bucket has another size. Default: the tokens of one period. */
    public RateLimit burst(int tokens) {
        Wire.Rate copy = new Wire.Rate().tokens(rate.tokens).period(rate.period);
        return new RateLimit(caller, name, copy.burst(Args.count("the burst", tokens, MAX_TOKENS)));
    }

    /**
     * Takes tokens, and returns when the caller may proceed. An interrupt ends the wait, and returns the tokens.
     *
     * @throws BusyException if the wait would be longer than a day
     */
    public void take(int tokens) {
        take(tokens, Args.DAY_MS);
    }

    /** Like {@link #take}, but returns false at once if the wait would be longer than a time, which may be zero. */
    public boolean tryTake(int tokens, Duration timeout) {
        try {
            take(tokens, Math.min(Args.timeout(timeout), Args.DAY_MS));
            return true;
        } catch (BusyException e) {
            return false;
        }
    }

    private void take(int tokens, double maxWaitMs) {
        Wire.TakeRateRequest request = new Wire.TakeRateRequest()
                .name(name)
                .rate(rate)
                .tokens(Args.count("the number of tokens", tokens, MAX_TOKENS))
                .waitField(Time.duration(maxWaitMs));
        Block.checkGrants();
        Wire.TakeRateResponse taken;
        // The request outlasts an interrupt, because only its response identifies the reservation.
        try (Call<Wire.TakeRateResponse> call = new Call<>(caller.rpc(), request).timeout(caller.timeoutMs())) {
            taken = call.sendUninterruptibly();
        }
        if (taken.waitField == null) {
            Block.checkGrants();
            return;
        }
        try (Signal signal = Block.within(caller.rpc().closing)) {
            signal.pause(taken.waitField.toNanos() / 1e6);
            Block.checkGrants();
            signal.check();
        } catch (ConclaveException e) {
            refund(taken.reservation);
            throw e;
        }
    }

    private void refund(String reservation) {
        Rpc rpc = caller.rpc();
        try (Call<?> call =
                new Call<>(rpc, new Wire.CancelRateRequest().name(name).reservation(reservation))) {
            if (!reservation.isEmpty()) {
                call.until(rpc.stopped).timeout(REFUND_MS).sendUninterruptibly();
            }
        } catch (ConclaveException e) {
            rpc.log.warn("the tokens of a canceled wait for \"" + name + "\" were not returned: " + e.getMessage());
        }
    }
}
