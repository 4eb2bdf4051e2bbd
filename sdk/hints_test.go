package conclave

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// hintedHost is a node of a cluster whose puts return revision.
func hintedHost(cluster uint64, remote bool, revision int64) http.Handler {
	mux := http.NewServeMux()
	status, put := conclavev1connect.ClusterServiceGetStatusProcedure, conclavev1connect.KVServicePutProcedure
	mux.Handle(status, connect.NewUnaryHandlerSimple(status, func(context.Context, *conclavev1.GetStatusRequest) (*conclavev1.GetStatusResponse, error) {
		return &conclavev1.GetStatusResponse{ClusterId: cluster, Shards: []*conclavev1.ShardStatus{{}, {Remote: remote}}}, nil
	}))
	mux.Handle(put, connect.NewUnaryHandlerSimple(put, func(context.Context, *conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
		return &conclavev1.PutResponse{Revision: revision}, nil
	}))
	return mux
}

var silentHost = http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
	<-req.Context().Done()
	panic(http.ErrAbortHandler)
})

// hint names a leader to a client, and lets the check run until it ends or blocks.
func hint(c *Client, urls ...string) {
	c.calls.ConsiderHint(c.calls.Endpoints.Pick(), urls)
	synctest.Wait()
}

func wantPutAt(t *testing.T, c *Client, want Revision, within time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	began := time.Now()
	if got, err := c.Put(ctx, "k", "v"); err != nil || got != want || time.Since(began) > within {
		t.Errorf("node %d responded after %v, want %d: %v", got, time.Since(began), want, err)
	}
}

func TestWhichHintsAreAdopted(t *testing.T) {
	hosts := network{
		"placed": hintedHost(7, true, 1), "unplaced": hintedHost(7, false, 1),
		"leader": hintedHost(7, false, 2), "foreign": hintedHost(8, false, 3), "silent": silentHost,
	}
	for name, tc := range map[string]struct {
		endpoint string
		hinted   []string
		opts     []Option
		want     Revision
	}{
		"same cluster":    {"http://placed", []string{"http://leader"}, nil, 2},
		"second URL":      {"https://placed", []string{"https://absent", "https://leader"}, nil, 2},
		"no placement":    {"http://unplaced", []string{"http://leader"}, nil, 1},
		"fixed endpoints": {"http://placed", []string{"http://leader"}, []Option{WithFixedEndpoints()}, 1},
		"weaker TLS":      {"https://placed", []string{"http://leader"}, nil, 1},
		"another cluster": {"http://placed", []string{"http://foreign"}, nil, 1},
		"refused":         {"http://placed", []string{"http://absent"}, nil, 1},
		"silent":          {"http://placed", []string{"http://silent"}, nil, 1},
		"invalid":         {"http://placed", []string{"ftp://leader", ""}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := dial(t, []string{tc.endpoint}, append(tc.opts, hosts.everywhere(), WithoutPipeline())...)
				hint(c, tc.hinted...)
				wantPutAt(t, c, tc.want, 0)
			})
		})
	}
}

func TestCallsReturnFromAHintedNodeThatFails(t *testing.T) {
	for within, failure := range map[time.Duration]http.Handler{0: nil, time.Second / 2: silentHost} {
		synctest.Test(t, func(t *testing.T) {
			hosts := network{"placed": hintedHost(7, true, 1), "leader": hintedHost(7, false, 2)}
			c := dial(t, []string{"http://placed"}, hosts.everywhere(), WithoutPipeline())
			hint(c, "http://leader")
			wantPutAt(t, c, 2, 0)
			hosts["leader"] = failure
			wantPutAt(t, c, 1, within)

			hosts["leader"] = hintedHost(7, false, 2)
			hint(c, "http://leader")
			wantPutAt(t, c, 1, 0)
			<-time.After(call.AvoidHintFor)
			hint(c, "http://leader")
			wantPutAt(t, c, 2, 0)
		})
	}
}

func TestPasswordStaysAtConfiguredEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logins []string
		record := func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if req.URL.Path == conclavev1connect.AuthServiceLoginProcedure {
					logins = append(logins, req.URL.Host)
				}
				next.ServeHTTP(w, req)
			})
		}
		hosts := network{"placed": record(hintedHost(7, true, 1)), "leader": record(hintedHost(7, false, 2))}
		c := dial(t, []string{"http://placed"}, hosts.everywhere(), WithoutPipeline(), WithUser("ada", "secret"))
		hint(c, "http://leader")
		wantPutAt(t, c, 2, 0)
		if fmt.Sprint(logins) != "[placed]" {
			t.Errorf("logged in at %v", logins)
		}
	})
}

func TestHintedNodesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts := network{"placed": hintedHost(7, true, 1)}
		c := dial(t, []string{"http://placed"}, hosts.everywhere(), WithoutPipeline())
		for i := range 2 * call.MaxHinted {
			hosts[fmt.Sprint("n", i)] = hintedHost(7, true, int64(100+i))
			hint(c, fmt.Sprint("http://n", i))
		}
		wantPutAt(t, c, 100+call.MaxHinted-1, 0)
	})
}
