package why

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

// viewing returns the URL of a node that has only a view of the cluster.
func viewing(t *testing.T, view *conclavev1.GetClusterViewResponse) string {
	web := httptest.NewUnstartedServer(connect.NewUnaryHandlerSimple(procedures.GetClusterView.Path,
		func(context.Context, *conclavev1.GetClusterViewRequest) (*conclavev1.GetClusterViewResponse, error) {
			return view, nil
		}))
	web.Config.Protocols = new(http.Protocols)
	web.Config.Protocols.SetHTTP1(true)
	web.Config.Protocols.SetUnencryptedHTTP2(true)
	web.Start()
	t.Cleanup(web.Close)
	return web.URL
}

func TestStatusPrefersANodeThatServes(t *testing.T) {
	partitioned := viewing(t, &conclavev1.GetClusterViewResponse{Node: "partitioned"})
	aside := viewing(t, &conclavev1.GetClusterViewResponse{Node: "aside", HasQuorum: true, Members: []*conclavev1.MemberView{
		{Member: &conclavev1.Member{Name: "aside"}, Condition: "stale"},
	}})
	well := viewing(t, &conclavev1.GetClusterViewResponse{Node: "well", HasQuorum: true})
	for want, endpoints := range map[string][]string{"well": {partitioned, aside, well}, "first": {partitioned, aside}} {
		a, root := cli.New(nil, io.Discard, io.Discard, nil), new(cobra.Command)
		a.DefineFlags(root)
		a.Inspect()
		testkit.Must(t, root.PersistentFlags().Set("endpoints", strings.Join(endpoints, ",")))
		if _, view := askEach(testkit.Within(t, time.Minute), a, nil, &conclave.ClusterView{Node: "first"}); view.Node != want {
			t.Errorf("got the view of %q, want %q", view.Node, want)
		}
	}
}
