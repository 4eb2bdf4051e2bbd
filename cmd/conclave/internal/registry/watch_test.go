package registry

import (
	"io"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

func TestWatchReportsRemovalsDuringAReconnect(t *testing.T) {
	known := []conclave.Instance{{Service: "web", ID: "a"}, {Service: "web", ID: "b"}}
	var out strings.Builder
	err := printInstances(cli.New(nil, &out, io.Discard, nil), known, conclave.InstancesUpdate{Snapshot: true, Instances: known[1:]})
	if want := "DOWN web/a removed while the watch was interrupted\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}
