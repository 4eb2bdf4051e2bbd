/** One attempt of a request at one node: connections, pipelines and streams. */
@NullMarked
package io.github.conclavehq.conclave.internal.transport;

import org.jspecify.annotations.NullMarked;
