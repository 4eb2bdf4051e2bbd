package io.github.conclavehq.conclave.driver;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Ownership;
import io.github.conclavehq.conclave.Partition;
import io.github.conclavehq.conclave.Partitions;
import io.github.conclavehq.conclave.Share;
import java.time.Duration;

/** The driver's requests about a partition group. */
record PartitionRequests(Conclave client, Operation op) {
    void serve() throws InterruptedException {
        Partitions named = client.partitions(op.has("name") ? op.text("name") : "g", (int) op.number("count"));
        Partitions group = op.option(named.value(op.text("value")), "ttl_ms", Partitions::ttl);
        switch (op.text("op")) {
            case "each" -> Driver.until(op.canceled, group.startEach(this::each));
            case "share" -> Driver.until(op.canceled, group.start(this::whole));
            case "locate" -> op.respond("job", group.partitionOf(op.text("key")));
            default -> Driver.forward(op, group.observe(), this::emit);
        }
    }

    private void each(Partition partition) {
        int number = partition.number();
        op.emit("started", "job", number, "token", partition.token());
        if (number == op.number("fail")) {
            throw new IllegalStateException("declined");
        }
        try {
            partition.sleep(Duration.ofDays(1));
        } finally {
            op.emit("signaled", "job", number);
            if (number == op.number("slow")) {
                op.subject.join();
            }
            op.emit("ended", "job", number, "held", writes(partition));
        }
    }

    private boolean writes(Partition partition) {
        try {
            return partition.isHeld() && client.put("offset", "", partition.guard()) > 0;
        } catch (ConclaveException e) {
            return false;
        }
    }

    private void whole(Share share) throws InterruptedException {
        for (op.emit("started"); ; Thread.sleep(50)) {
            share.check();
        }
    }

    private void emit(Ownership change) {
        int number = change.partition();
        change.owner()
                .ifPresentOrElse(
                        owner -> op.emit(
                                "owner", "job", number, "held", true, "token", owner.token(), "value", owner.value()),
                        () -> op.emit("owner", "job", number));
    }
}
