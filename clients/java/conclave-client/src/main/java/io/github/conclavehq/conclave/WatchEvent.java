package io.github.conclavehq.conclave;

import java.util.Optional;

/**
 * One change of one key. The changes of a transaction have the same revision.
 *
 * @param key the key
 * @param revision the revision of the change
 * @param entry the new version, or nothing if the key was deleted
 */
public record WatchEvent(String key, long revision, Optional<KeyValue> entry) {}
