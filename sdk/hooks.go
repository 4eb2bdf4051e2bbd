package conclave

import "github.com/conclavehq/conclave/sdk/internal/hooks"

func init() {
	hooks.Expire = func(session any) {
		s := session.(*Session)
		s.deadline.mu.Lock()
		s.deadline.sent.monotonic = s.deadline.sent.monotonic.Add(-s.ttl)
		s.deadline.mu.Unlock()
		s.deadline.ring()
	}
	hooks.Endpoint = func(client any) string { return client.(*Client).endpoints.pick().url }
	hooks.Retryable = func(reason string) bool { return (&Error{Reason: Reason(reason)}).retryable() }
}
