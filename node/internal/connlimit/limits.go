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
