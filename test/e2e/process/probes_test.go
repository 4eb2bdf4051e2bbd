package process

import (
	"net/http"
	"testing"
)

// The probes have etcd's checks, and only the linearizable read needs a quorum.
func TestProbes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	expect := c.nodes[0].awaitPage
	for _, check := range []string{"data_corruption", "serializable_read", "linearizable_read", "non_learner"} {
		expect("/readyz/"+check, http.StatusOK, "ok\n")
		expect("/readyz?verbose", http.StatusOK, "[+]"+check+" ok\n")
	}
	expect("/livez/linearizable_read", http.StatusNotFound, "")
	expect("/metrics", http.StatusOK, "etcd_server_is_learner 0")

	c.nodes[1].Kill()
	c.nodes[2].Kill()
	expect("/readyz", http.StatusServiceUnavailable, "[-]linearizable_read failed")
	expect("/readyz?exclude=linearizable_read", http.StatusOK, "ok\n")
	expect("/livez?verbose", http.StatusOK, "[+]serializable_read ok\nok\n")
}
