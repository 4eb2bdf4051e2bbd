package cluster_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A client that gets no response repeats its call, possibly after the change is complete.
func TestMembershipCallsAreIdempotent(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a := r.nodes[0]
	d := r.join("d")
	for _, name := range []string{"", "d"} {
		first, err := a.AddMember(within(t), name, d.PeerURL(), true)
		if err != nil {
			t.Fatal(err)
		}
		if name != "" { // a learner's addition is complete before the node starts
			r.complete(a, name)
		}
		again, err := r.nodes[1].AddMember(within(t), name, d.PeerURL(), true)
		if err != nil || again.GetReplicaId() != first.GetReplicaId() {
			t.Fatalf("adding %q again: %v, %v; want %v", name, again, err, first)
		}
		if name == "" {
			twice(t, func() error { return a.RemoveMember(within(t), first.GetName()) })
		}
	}
	wantRefusal(t, logv1.Reason_REASON_INVALID_ARGUMENT, second(a.AddMember(within(t), "d", d.PeerURL(), false)))
	wantRefusal(t, logv1.Reason_REASON_INVALID_ARGUMENT, second(a.AddMember(within(t), "d", "http://127.0.0.1:1", true)))
	d.start()
	d.WaitReady()
	wantRefusal(t, logv1.Reason_REASON_INVALID_ARGUMENT, second(a.AddMember(within(t), "d", d.PeerURL(), true)))

	testkit.Eventually(t, patience, func(context.Context) error { return a.PromoteMember(within(t), "d") })
	twice(t, func() error { return a.PromoteMember(within(t), "d") })
	twice(t, func() error { return a.UpdateMember(within(t), "d", d.PeerURL()) })
	d.stop()
	twice(t, func() error {
		node, err := a.ReplaceMember(within(t), "d")
		if err == nil && node.GetGeneration() != 2 {
			t.Errorf("the replacement is %v, want generation 2", node)
		}
		return err
	})
	twice(t, func() error { return a.RemoveMember(within(t), "d") })
}

// Replacing a member that was added and has never started changes nothing, and does not wait for it.
func TestReplaceBeforeTheFirstStart(t *testing.T) {
	r := newRig(t, 1)
	a, b := r.nodes[0], r.join("b")
	added, err := a.AddMember(within(t), "b", b.PeerURL(), false)
	if err != nil {
		t.Fatal(err)
	}
	node, err := a.ReplaceMember(within(t), "b")
	if err != nil || node.GetReplicaId() != added.GetReplicaId() {
		t.Fatalf("ReplaceMember = %v, %v; want %v", node, err, added)
	}
	r.startAll(b)
	r.complete(a, "b")
}

func twice(t *testing.T, call func() error) {
	t.Helper()
	for range 2 {
		if err := call(); err != nil {
			t.Fatal(err)
		}
	}
}

// complete waits until no change of a member is in progress.
func (r *rig) complete(from *node, name string) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) error {
		for _, m := range from.Status().Members {
			if m.GetName() == name && m.GetStage() == logv1.Node_STAGE_UNSPECIFIED {
				return nil
			}
		}
		return fmt.Errorf("node %s is still changing: %v", name, from.Status().Members)
	})
}
