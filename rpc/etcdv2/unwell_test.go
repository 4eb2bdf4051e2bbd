package etcdv2_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/rpc/etcdv2"
)

func TestUnwellNodeEndsWaits(t *testing.T) {
	t.Parallel()
	s, fitness := newSite(t), new(testkit.Fitness)
	api := etcdv2.New(etcdv2.Config{Condition: fitness.Condition, Cluster: staleCluster{s.node, fitness}})
	web := httptest.NewServer(api)
	defer web.Close()
	defer api.Drain()
	endsWait := func(begin func()) {
		t.Helper()
		ctx := testkit.Within(t, patience)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, web.URL+"/v2/keys/k?wait=true", nil)
		testkit.Must(t, err)
		res, err := web.Client().Do(req)
		testkit.Must(t, err)
		defer res.Body.Close()
		begin()
		if body, err := io.ReadAll(res.Body); err == nil || ctx.Err() != nil {
			t.Errorf("the wait was not broken off: %s, %v", body, err)
		}
	}
	awaitPut := func(want string) {
		t.Helper()
		testkit.Eventually(t, patience, func(context.Context) error {
			if got := fetch(t, web.Client(), "PUT", web.URL+"/v2/keys/k", "value=1"); !strings.Contains(got.body, want) {
				return fmt.Errorf("%d %s", got.status, got.body)
			}
			return nil
		})
	}
	endsWait(func() { fitness.Set(condition.LowDisk) })
	awaitPut("stepped aside (low_disk)")
	fitness.Set(condition.Well)
	awaitPut(`"action":"set"`)
	endsWait(func() { fitness.SetStale(true) })
}

// staleCluster is a cluster whose replicas a test can make stale.
type staleCluster struct {
	etcdv2.Cluster
	fitness *testkit.Fitness
}

func (c staleCluster) Stale(shard uint64) bool { return c.fitness.Stale(shard) }
