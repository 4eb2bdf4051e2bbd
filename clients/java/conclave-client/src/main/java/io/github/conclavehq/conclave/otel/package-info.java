/** Metrics and traces with OpenTelemetry. It needs opentelemetry-api, which the client does not bring. */
@NullMarked
package io.github.conclavehq.conclave.otel;

import org.jspecify.annotations.NullMarked;
