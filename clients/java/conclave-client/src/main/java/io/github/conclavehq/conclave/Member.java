package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;

/** The requests of one session's membership in a group. */
record Member(Partitions group, Lease lease) {
    void join(Signal signal) {
        Wire.JoinGroupRequest join =
                new Wire.JoinGroupRequest().name(group.name).of(group.of).weight(group.weight);
        if (!group.value.isEmpty()) {
            join.value(Values.of(group.value));
        }
        lease.call(join.leaseId(lease.id).card(lease.card), signal, Time.FOREVER);
        lease.grants.watch();
    }

    /** Returns the group with only this member, whose share lacks the partitions up to a revision. */
    Wire.Group read(long after, Signal signal) {
        Wire.Group found = call(
                        new Wire.GetGroupRequest()
                                .name(group.name)
                                .leaseId(lease.id)
                                .afterRevision(after),
                        signal)
                .group;
        if (found == null || found.members.isEmpty()) {
            throw removed(signal);
        }
        return found;
    }

    void giveUp(List<Wire.PartitionRange> partitions, boolean leaving, Signal signal) {
        call(
                new Wire.YieldPartitionsRequest()
                        .name(group.name)
                        .leaseId(lease.id)
                        .partitions(partitions)
                        .leaving(leaving),
                signal);
    }

    /** Records the grant of a share, which is signaled at its next change, or with the slot 1 that of the membership. */
    GrantState admit(Wire.GroupMember share, int slot) {
        return lease.grants.add(
                new GrantKey(Wire.LostKind.PARTITIONS, group.name, share.revision, slot, 0),
                new Wire.LeaveGroupRequest().name(group.name).leaseId(lease.id));
    }

    private <O> O call(Request<O> request, Signal signal) {
        try {
            return lease.call(request, signal, Time.FOREVER);
        } catch (ConclaveException e) {
            throw Errors.is(e, Reason.NOT_HELD) ? removed(signal) : e;
        }
    }

    private ConclaveException removed(Signal signal) {
        lease.call(new Wire.GetLeaseRequest().leaseId(lease.id), signal, Time.FOREVER); // it may have expired
        return Errors.of(Reason.BROKEN, "an administrator has removed this member");
    }
}
