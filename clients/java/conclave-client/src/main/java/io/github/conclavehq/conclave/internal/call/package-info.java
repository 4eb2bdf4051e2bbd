/** A request across its attempts: retries, failover, credentials and request IDs. */
@NullMarked
package io.github.conclavehq.conclave.internal.call;

import org.jspecify.annotations.NullMarked;
