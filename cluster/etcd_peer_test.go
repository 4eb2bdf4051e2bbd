package cluster_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/conclavehq/conclave/cluster"
)

// etcdPeerPort serves what an etcd serves on its peer port to a node that is not a member.
func etcdPeerPort(t *testing.T) string {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"etcdserver":"3.7.5","etcdcluster":"3.7.0"}`)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func TestServedByEtcd(t *testing.T) {
	n := newRig(t, 1).nodes[0]
	for url, want := range map[string]bool{etcdPeerPort(t): true, n.PeerURL(): false} {
		if got := cluster.ServedByEtcd(within(t), &cluster.Config{}, url); got != want {
			t.Errorf("%s is served by etcd: %v, want %v", url, got, want)
		}
	}
}
