package catalog

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Promise S4: commands that a node's program does not know are never proposed.
func TestNothingNewBeforeAllKnowIt(t *testing.T) {
	c := New(Options{Identity: datadir.Identity{Name: "n1", Members: []string{"n1", "n2"}}, Configured: []api.Peer{{Name: "n1"}, {Name: "n2"}}})
	const old, recent = entry.MinFormat, entry.Format

	for _, step := range []struct {
		name    string
		nodes   map[string]*logv1.Node
		refused string
	}{
		{"nobody has registered", nil, "still starting"},
		{"n2 has never registered", map[string]*logv1.Node{"n1": {Name: "n1", Format: recent}}, ""},
		{"n2 was restored without a format", map[string]*logv1.Node{"n1": {Name: "n1", Format: recent}, "n2": {Name: "n2"}}, ""},
		{"both were", map[string]*logv1.Node{"n1": {Name: "n1"}, "n2": {Name: "n2"}}, "still starting"},
		{"two others were", map[string]*logv1.Node{"n1": {Name: "n1", Format: recent}, "n2": {Name: "n2"}, "n3": {Name: "n3"}}, `"n2" has not started yet`},
		{"n1 is behind", map[string]*logv1.Node{"n1": {Name: "n1", Format: old}, "n2": {Name: "n2", Format: recent}}, "`conclave upgrade finalize`"},
		{"all know it", map[string]*logv1.Node{"n1": {Name: "n1", Format: recent}, "n2": {Name: "n2", Format: recent + 1}}, ""},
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

// A node table from an old release names its format, but new entries have at least MinFormat.
func TestFormatHasAFloor(t *testing.T) {
	c := New(Options{})
	c.mu.nodes = map[string]*logv1.Node{"n1": {Format: 3}, "n2": {Format: entry.Format}}
	if got := c.Format(); got != entry.MinFormat {
		t.Errorf("the active format is %d", got)
	}
}

// Promise S4: a peer that is too old is never admitted. It is told to stop only by a node that a quorum has accepted.
func TestOldPeerIsRejected(t *testing.T) {
	c := New(Options{Identity: datadir.Identity{Name: "n1"}})
	for own, final := range map[uint32]bool{15: false, entry.MinFormat: true} {
		c.mu.nodes = map[string]*logv1.Node{"n1": {Format: own}, "n2": {Format: 15, Generation: 1, Incarnation: 7}}
		err := c.Admit(transport.Hello{Name: "n2", Generation: 1, Incarnation: 7, Format: entry.MinFormat - 1})
		if err == nil || errors.Is(err, transport.ErrNotYet) == final || !strings.Contains(err.Error(), "upgrade to 0.7.0 first, or stop all nodes") {
			t.Errorf("with format %d registered: %v", own, err)
		}
		if err := c.Admit(transport.Hello{Name: "n2", Generation: 1, Incarnation: 7, Format: entry.MinFormat}); err != nil {
			t.Errorf("the previous release: %v", err)
		}
	}
}

// The replacement of the last node of the previous release can read the log, so it gets as far as its
// registration, which tells it what to do.
func TestAdmitFormatOfAReplacement(t *testing.T) {
	d := New(Options{})
	for format, admitted := range map[uint32]bool{entry.MinFormat: true, entry.Format: false} {
		d.mu.nodes = map[string]*logv1.Node{"n1": {Format: entry.Format}, "n2": {Format: entry.Format}, "n3": {Format: format, Generation: 2}}
		if err := d.Admit(transport.Hello{Name: "n3", Generation: 2, Format: entry.MinFormat}); (err == nil) != admitted {
			t.Errorf("the replaced node had format %d: %v", format, err)
		}
	}
}
