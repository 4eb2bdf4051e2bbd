/** Creates and classifies errors, and cancels calls and waits with one as the reason. */
@NullMarked
package io.github.conclavehq.conclave.internal.error;

import org.jspecify.annotations.NullMarked;
