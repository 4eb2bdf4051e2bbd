package rpc_test

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/rpc"
	conclave "github.com/conclavehq/conclave/sdk"
)

// page returns the status and the body of a GET.
func (s *site) page(path string) (int, string) {
	s.t.Helper()
	req, err := http.NewRequest(http.MethodGet, s.url+path, nil)
	testkit.Must(s.t, err)
	return s.do(req)
}

func (s *site) awaitPage(path string, want int, text string) {
	s.t.Helper()
	testkit.Eventually(s.t, patience, func(context.Context) error {
		if code, body := s.page(path); code != want || !strings.Contains(body, text) {
			return fmt.Errorf("%s: %d %s", path, code, body)
		}
		return nil
	})
}

func TestNodeStepsAsideAndReturns(t *testing.T) {
	t.Parallel()
	well, fitness := newSite(t), new(testkit.Fitness)
	s := serveConfig(t, well.node, rpc.Config{Condition: fitness.Condition, Probes: rpc.Probes{
		Responsive: func() error { return nil },
		Read: func(context.Context, api.ReadOptions) error {
			if fitness.Condition().Aside() {
				return context.DeadlineExceeded // the disk hangs
			}
			return nil
		},
	}})
	dial := func(urls ...string) *conclave.Client {
		client, err := conclave.Dial(t.Context(), urls, conclave.WithFixedEndpoints())
		testkit.Must(t, err)
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	put := func(client *conclave.Client, timeout time.Duration) error {
		_, err := client.Put(testkit.Within(t, timeout), "k", "v")
		return err
	}
	alone, both := dial(s.url), dial(s.url, well.url)
	testkit.Must(t, put(alone, patience))
	testkit.Must(t, put(both, patience))

	const reason = "this node has stepped aside (low_disk)"
	fitness.Set(condition.LowDisk)
	s.awaitPage("/readyz", http.StatusServiceUnavailable, reason)
	s.awaitPage("/livez", http.StatusOK, "ok")
	s.refused("KVService/Put", `{"key":"rejected"}`, "unavailable", "SHUTTING_DOWN")
	if problems := fmt.Sprint(s.ok("ClusterService/GetStatus", `{}`)["problems"]); !strings.Contains(problems, reason) {
		t.Errorf("the status has the problems %s", problems)
	}
	res, err := s.client.Get(s.url + "/version")
	testkit.Must(t, err)
	if _ = res.Body.Close(); !res.Close {
		t.Error("the connection stays open, so a load balancer cannot choose another node")
	}
	testkit.Must(t, put(both, patience))
	testkit.Eventually(t, patience, func(context.Context) error {
		if err := put(alone, 300*time.Millisecond); !strings.Contains(fmt.Sprint(err), reason) {
			return fmt.Errorf("over a pipeline: %v", err)
		}
		return nil
	})

	fitness.Set(condition.SlowDisk)
	s.awaitPage("/readyz", http.StatusOK, "ok")
	testkit.Must(t, put(alone, patience))
	if _, err := alone.Get(testkit.Within(t, patience), "rejected"); err == nil {
		t.Error("a rejected put was applied")
	}
}

// Behind a load balancer, a watch reaches another node only over a new connection.
func TestSlowNodeEndsTheConnectionsOfWatches(t *testing.T) {
	t.Parallel()
	fitness := new(testkit.Fitness)
	s, ctx := serveConfig(t, newSite(t).node, rpc.Config{Condition: fitness.Condition}), within(t)
	client := testkit.Value(conclave.Dial(ctx, []string{s.url}))(t)
	defer client.Close()
	next, stop := iter.Pull2(client.Watch(ctx, "k", conclave.FromRevision(testkit.Value(client.Put(ctx, "k", "before"))(t))))
	defer stop()
	_, err, _ := next()
	testkit.Must(t, err)
	watching, calling := s.jsonPipe(), s.jsonPipe()
	watching.send(`{"callId":1,"procedure":"/conclave.v1.WatchService/Watch","request":{"span":{"key":"k"}}}`)
	watching.next(1)

	fitness.Set(condition.SlowDisk)
	last := watching.receive()
	for last.Ended == nil {
		last = watching.receive()
	}
	if !strings.Contains(last.Ended.Message, "much slower") {
		t.Errorf("the pipeline has ended with %+v", last.Ended)
	}
	calling.send(`{"callId":1,"procedure":"/conclave.v1.KVService/Put","request":{"key":"k"}}`)
	if reply := calling.next(1); reply.Error != nil {
		t.Errorf("a pipeline without watches got %+v", reply.Error)
	}
	_, err, _ = next()
	testkit.Must(t, err)
	res := testkit.Value(s.client.Post(s.url+"/conclave.v1.WatchService/Watch", "application/connect+json", strings.NewReader("\x00\x00\x00\x00\x02{}")))(t)
	if err := res.Body.Close(); err != nil || !res.Close {
		t.Errorf("a new stream leaves its connection open: %v", err)
	}
}
