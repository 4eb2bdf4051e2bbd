package etcd_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/rpc/etcd"
)

// fullDisk is a cluster with placement whose only member is low on disk space.
type fullDisk struct{ *site }

func (f fullDisk) Status() cluster.Status {
	status := f.site.Status()
	status.Placed, status.NoSpace = true, []string{status.Name}
	return status
}

func TestAlarmsConcernOnlyTheShardsOfTheFullNode(t *testing.T) {
	s := newSite(t)
	where, err := s.Namespace(within(t), "default")
	if err != nil {
		t.Fatal(err)
	}
	for holder, want := range map[string]bool{s.Status().Name: true, "other": false} {
		server, err := etcd.New(etcd.Config{Cluster: fullDisk{s}, Placement: func() api.Placement {
			return api.Placement{Shards: []api.PlacedShard{{ID: where.Shard, Replicas: []api.PlacedReplica{{Node: holder}}}}}
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		mux := http.NewServeMux()
		server.Mount(mux)
		for path, method := range map[string]string{"/health": http.MethodGet, "/v3/maintenance/alarm": http.MethodPost} {
			response := httptest.NewRecorder()
			mux.ServeHTTP(response, httptest.NewRequest(method, path, strings.NewReader("{}")))
			if strings.Contains(response.Body.String(), "NOSPACE") != want || !want && response.Code != http.StatusOK {
				t.Errorf("%s with the shard on %s: %d %s", path, holder, response.Code, response.Body)
			}
		}
	}
}
