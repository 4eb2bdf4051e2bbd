/** The parts of a worker and a producer: claims, handler slots, prefetching and batched acks. */
@NullMarked
package io.github.conclavehq.conclave.internal.queue;

import org.jspecify.annotations.NullMarked;
