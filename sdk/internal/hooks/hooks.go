// Package hooks gives the tests in sdk/servertest what the SDK does not export. The SDK sets its variables during
// initialization.
package hooks

var (
	// Expire ends a *conclave.Session as an outage does: the service still keeps it.
	Expire func(session any)
	// Endpoint returns the endpoint that the calls of a *conclave.Client use now.
	Endpoint func(client any) string
	// Retryable reports whether the SDK retries a call that was rejected for a reason.
	Retryable func(reason string) bool
)
