package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Set;

/** Identifies a hold, a term or a claim. */
public record GrantKey(Wire.LostKind kind, String name, long token, int slot, long jobId) {
    private static final Set<String> BY_ADMINISTRATOR = Set.of("broken", "handed over", "canceled", "buried", "kicked");

    public static GrantKey hold(String name, long token, int slot) {
        return new GrantKey(Wire.LostKind.MUTEX, name, token, slot, 0);
    }

    static GrantKey of(Wire.Lost lost) {
        return new GrantKey(lost.kind, lost.name, lost.token, lost.slot, lost.jobId);
    }

    /** Converts the server's report of a loss. */
    static ConclaveException lossOf(Wire.Lost lost) {
        String why = (lost.cause.isEmpty() ? "the session no longer holds it" : lost.cause)
                + (lost.actor.isEmpty() ? "" : " by " + lost.actor)
                + (lost.reason.isEmpty() ? "" : ": " + lost.reason);
        if (lost.kind == Wire.LostKind.UNSPECIFIED) {
            return Errors.of(Reason.SESSION_LOST, "the session was lost (" + why + ")");
        }
        if (lost.cause.equals("changed")) {
            return Errors.of(Reason.PARTITIONS_CHANGED, of(lost) + " has changed");
        }
        Reason reason = BY_ADMINISTRATOR.contains(lost.cause) ? Reason.BROKEN : Reason.LOST;
        return Errors.of(
                lost.cause.equals("time limit") ? Reason.TIME_LIMIT : reason, of(lost) + " was lost (" + why + ")");
    }

    public ConclaveException loss(String why) {
        return Errors.of(Reason.LOST, this + " was lost (" + why + ")");
    }

    /** Reports whether a loss is that of a job at its time limit. */
    public boolean timedOut(ConclaveException loss) {
        return loss.getMessage().startsWith(this + " was lost (timed out");
    }

    boolean isClaim() {
        return kind == Wire.LostKind.CLAIM;
    }

    public Wire.Grant toWire() {
        return new Wire.Grant().kind(kind).name(name).token(token).slot(slot).jobId(jobId);
    }

    public Wire.HoldRef toHoldRef() {
        return new Wire.HoldRef().name(name).token(token).slot(slot);
    }

    public Wire.Guard toGuard() {
        return switch (kind) {
            case CLAIM ->
                new Wire.Guard()
                        .claim(new Wire.ClaimGuard().queue(name).jobId(jobId).receipt(token));
            case ELECTION ->
                new Wire.Guard().election(new Wire.ElectionGuard().name(name).term(token));
            case BARRIER, PARTITIONS ->
                throw new IllegalStateException(this + " has no guard of its own; only a single partition has one");
            default ->
                new Wire.Guard()
                        .mutex(new Wire.MutexGuard().name(name).token(token).slot(slot));
        };
    }

    @Override
    public String toString() {
        return switch (kind) {
            case CLAIM -> "job " + jobId + " of queue \"" + name + "\"";
            case ELECTION -> "the leadership of \"" + name + "\"";
            case BARRIER -> "barrier \"" + name + "\"";
            case PARTITIONS -> "the share of group \"" + name + "\"";
            default -> "lock \"" + name + "\"";
        };
    }
}
