// Package leases has the constants about leases on which the server and the SDK agree. The SDK imports it,
// so it must not import a schema of the server.
package leases

// V2Purpose marks the cards of the leases that implement the TTLs of etcd's v2 API.
const V2Purpose = "etcd v2 TTL"

// ClosedByOwner is the reason with which the Go client closes its own session. The other clients give none.
const ClosedByOwner = "closed by its owner"

// Revoked reports whether the reason of a RevokeLease says that somebody else has ended the session.
func Revoked(reason string) bool { return reason != "" && reason != ClosedByOwner }

// The constants of release_on_disconnect.
const (
	// Streams is the number of a session's presence streams.
	Streams = 2
	// MinGraceMs is the shortest grace period.
	MinGraceMs = 50
	// Disconnected is the reason of the losses of a session that expired while both streams were closed.
	Disconnected = "disconnected"
)
