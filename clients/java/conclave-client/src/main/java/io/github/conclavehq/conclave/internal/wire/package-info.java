/** The messages of the protocol and their JSON form. The build generates the class Wire from the protos. */
@NullMarked
package io.github.conclavehq.conclave.internal.wire;

import org.jspecify.annotations.NullMarked;
