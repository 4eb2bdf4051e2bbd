package catalog

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Promise S4: commands that a node's program does not know are never proposed.
func TestNothingNewBeforeAllKnowIt(t *testing.T) {
	c := New(Options{Identity: datadir.Identity{Name: "n1", Members: []string{"n1", "n2"}}, Configured: []api.Peer{{Name: "n1"}, {Name: "n2"}}})
	const old, recent = 1, 2

	for _, step := range []struct {
		name    string
		nodes   map[string]*logv1.Node
		refused string
	}{
		{"nobody has registered", nil, "still starting"},
		{"n2 has never registered", map[string]*logv1.Node{"n1": {Name: "n1", Format: 2}}, ""},
		{"n2 was restored without a format", map[string]*logv1.Node{"n1": {Name: "n1", Format: 2}, "n2": {Name: "n2"}}, ""},
		{"both were", map[string]*logv1.Node{"n1": {Name: "n1"}, "n2": {Name: "n2"}}, "still starting"},
		{"two others were", map[string]*logv1.Node{"n1": {Name: "n1", Format: 2}, "n2": {Name: "n2"}, "n3": {Name: "n3"}}, `"n2" has not started yet`},
		{"n1 is behind", map[string]*logv1.Node{"n1": {Name: "n1", Format: 1}, "n2": {Name: "n2", Format: 2}}, `"n1" runs a version that does not support`},
		{"all know it", map[string]*logv1.Node{"n1": {Name: "n1", Format: 2}, "n2": {Name: "n2", Format: 3}}, ""},
	} {
		c.mu.nodes = step.nodes
		if err := c.CheckFormat(old); err != nil {
			t.Errorf("%s: an old command: %v", step.name, err)
		}
		err := c.CheckFormat(recent)
		var refusal *api.RefusedError
		switch {
		case step.refused == "" && err != nil:
			t.Errorf("%s: %v", step.name, err)
		case step.refused == "still starting": // clients retry this
			if !errors.Is(err, api.ErrUnavailable) {
				t.Errorf("%s: got %v, want ErrUnavailable", step.name, err)
			}
		case step.refused != "" && (!errors.As(err, &refusal) || !strings.Contains(err.Error(), step.refused)):
			t.Errorf("%s: got %v, want a refusal that names %s", step.name, err, step.refused)
		}
	}
}

// Promise U2: a request that needs a finalized upgrade names the command for that.
func TestNewFormatNeedsFinalization(t *testing.T) {
	c := New(Options{})
	c.mu.nodes = map[string]*logv1.Node{"n1": {Format: entry.AutomaticFormat}, "n2": {Format: entry.Format}}
	if err := c.CheckFormat(entry.Format); err == nil || !strings.Contains(err.Error(), "`conclave upgrade finalize`") {
		t.Errorf("got %v", err)
	}
}

// The replacement of the last node of an old release can read the log, so it gets as far as its
// registration, which tells it what to do.
func TestAdmitFormatOfAReplacement(t *testing.T) {
	d := New(Options{})
	for format, admitted := range map[uint32]bool{unannouncedFormat: true, 8: false} {
		d.mu.nodes = map[string]*logv1.Node{"n1": {Format: 8}, "n2": {Format: 8}, "n3": {Format: format, Generation: 2}}
		if err := d.Admit(transport.Hello{Name: "n3", Generation: 2}); (err == nil) != admitted {
			t.Errorf("the replaced node had format %d: %v", format, err)
		}
	}
}
