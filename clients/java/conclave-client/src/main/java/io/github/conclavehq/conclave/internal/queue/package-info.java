/** The parts of a worker: claims, handler slots, prefetching and batched acks. */
@NullMarked
package io.github.conclavehq.conclave.internal.queue;

import org.jspecify.annotations.NullMarked;
