package io.github.conclavehq.conclave;

import java.util.Optional;

/** One change of one key, which has no entry if it was deleted. The changes of a transaction share a revision. */
public record WatchEvent(String key, long revision, Optional<KeyValue> entry) {}
