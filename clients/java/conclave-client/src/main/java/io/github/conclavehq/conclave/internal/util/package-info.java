/** Clocks, threads, logging, argument checks and other helpers that know nothing about the protocol. */
@NullMarked
package io.github.conclavehq.conclave.internal.util;

import org.jspecify.annotations.NullMarked;
