/** The Java client of Conclave. Start with {@link io.github.conclavehq.conclave.Conclave}. */
@NullMarked
package io.github.conclavehq.conclave;

import org.jspecify.annotations.NullMarked;
