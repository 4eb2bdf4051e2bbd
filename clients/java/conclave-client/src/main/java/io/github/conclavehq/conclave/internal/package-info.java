/**
 * The implementation of the client. Nothing below this package is API, and any release may change it.
 *
 * <p>Each package uses only those below it. Of the API, it uses only {@code Reason} and the exceptions that it throws.
 * {@code LayersTest} checks both rules.
 *
 * <pre>
 * queue, registry   claims and acks; instances and health checks
 * session           leases and their grants
 * call              retries, failover, credentials, request IDs
 * transport         connections, pipelines, streams
 * error             errors and cancellation
 * wire              messages and JSON
 * util              clocks, threads, logging
 * </pre>
 */
package io.github.conclavehq.conclave.internal;
