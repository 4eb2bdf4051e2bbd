/** Runs ShedLock's tasks under Conclave's locks. */
@NullMarked
package io.github.conclavehq.conclave.shedlock;

import org.jspecify.annotations.NullMarked;
