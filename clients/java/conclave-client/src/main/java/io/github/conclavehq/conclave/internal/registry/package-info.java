/** The parts of a registration and a balancer: instances in shared sessions, health checks and balanced requests. */
@NullMarked
package io.github.conclavehq.conclave.internal.registry;

import org.jspecify.annotations.NullMarked;
