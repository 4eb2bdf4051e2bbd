package leases

// The constants of release_on_disconnect.
const (
	// Streams is the number of a session's presence streams.
	Streams = 2
	// MinGraceMs is the shortest grace period.
	MinGraceMs = 50
	// Disconnected is the reason of the losses of a session that expired while both streams were closed.
	Disconnected = "disconnected"
)
