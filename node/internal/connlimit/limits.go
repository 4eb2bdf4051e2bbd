package connlimit

const (
	// maxClients is how many connections all clients together may have to a node.
	maxClients = 10_000
	// maxPeers is how many connections the other nodes may have to its peer port.
	maxPeers = 1000
)

// Limits returns how many connections clients and the other nodes may have. It leaves a
// quarter of the process's descriptors for the node's own files.
func Limits() (clients, peers int) {
	files := descriptors()
	return min(maxClients, max(1, files/2)), min(maxPeers, max(1, files/4))
}

// CachedFiles returns how many tables and blob files all replicas together may keep open. It is half of that
// quarter; the rest is for the Raft log, the manifests and the files that are in use.
func CachedFiles() int { return min(max(descriptors()/8, 16), 8192) }
