package io.github.conclavehq.conclave;

import java.util.Optional;

/** A partition, and its owner if it has one. */
public record Ownership(int partition, Optional<Owner> owner) {
    /** A member, with the fencing token of the partition, its value, and the identity of its client. */
    public record Owner(long token, String value, String identity) {}
}
