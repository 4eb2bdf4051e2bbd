/** Runs an application's tests against a real, temporary node. */
@NullMarked
package io.github.conclavehq.conclave.junit;

import org.jspecify.annotations.NullMarked;
