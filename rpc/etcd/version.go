package etcd

// Clients derive the server's features from its version, so it is that of the etcd whose
// API is served, not Conclave's own.
const (
	// Version is the release of etcd whose API is served.
	Version = "3.7.3"
	// clusterVersion is etcd's version of the cluster and of the stored state.
	clusterVersion = "3.7.0"
	// MinorVersion is the version in metrics, and in responses about downgrades.
	MinorVersion = "3.7"
)

// Versions returns the fields of etcd's /version.
func Versions() map[string]string {
	return map[string]string{
		"etcdserver":  Version,
		"etcdcluster": clusterVersion,
		"storage":     clusterVersion,
	}
}
