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
 *
 * <p>A <em>grant</em> is anything that a session holds: a hold, a term, a round, a share or the claim of a job. A
 * {@code GrantKey} identifies it, a {@code GrantState} has its state, and {@code Grants} has all those of a session.
 * The API's {@code Grant} and its subclasses wrap a {@code GrantState}.
 */
package io.github.conclavehq.conclave.internal;
