package transport

import (
	"testing"
	"time"
)

// label returns the address of p's replica that Dragonboat gets.
func (p *testPeer) label(t *testing.T, other *testPeer) string {
	t.Helper()
	p.registry.Add(2, 9, nodeHostID(other.self))
	label, key, err := p.registry.Resolve(2, 9)
	if err != nil || label != key {
		t.Fatalf("%q, %q, %v", label, key, err)
	}
	return label
}

// A node that was unreachable is contacted as soon as it connects, without waiting for
// the end of Dragonboat's pause.
func TestNodeThatIsHeardIsTriedAgain(t *testing.T) {
	a := startPeer(t, clusterNode("n1"), nil)
	b := startPeer(t, clusterNode("n2"), nil).knows(a)
	a.knows(b)
	if got := a.label(t, b); got != b.addr {
		t.Fatalf("at first it is %q", got)
	}
	b.mustReach(t, a)
	if got := a.label(t, b); got != b.addr {
		t.Errorf("nothing has failed, and it is %q", got)
	}

	if err := b.trans.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := a.dial(t, b); err == nil {
			t.Fatal("a node that is away has answered")
		}
	}
	if got := a.label(t, b); got != b.addr {
		t.Errorf("while it is away it is %q", got)
	}
	b.start(t)
	b.mustReach(t, a)
	label := a.label(t, b)
	if label == b.addr {
		t.Error("it has the label under which it failed")
	}
	a.knows(b) // told again where it is
	if got := a.label(t, b); got != label {
		t.Errorf("%q has become %q", label, got)
	}
	conn, err := a.trans.GetConnection(t.Context(), label)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SendMessageBatch(testBatch(a.self)); err != nil {
		t.Fatal(err)
	}
	receive(t, b.batches)
	b.mustReach(t, a)
	if got := a.label(t, b); got != label {
		t.Errorf("nothing has failed since, and %q has become %q", label, got)
	}
}

// A peer that keeps connecting but cannot be reached does not make Dragonboat's memory
// grow.
func TestLabelsGoRound(t *testing.T) {
	r := NewRegistry()
	r.SetNode("host-a", "n1", "a:1")
	r.Add(2, 1, "host-a")
	seen := map[string]bool{}
	for range 5 * labels {
		label, _, err := r.Resolve(2, 1)
		if err != nil || addrOf(label) != "a:1" {
			t.Fatalf("%q, %v", label, err)
		}
		seen[label] = true
		r.unreachable(label)
		r.reachable("n1")
	}
	if len(seen) != labels+1 {
		t.Errorf("%d labels", len(seen))
	}
}

// After the wall clock was set back, no label is used that failed before: Dragonboat would wait until
// the clock has come to that failure again.
func TestLabelsAfterClockIsSetBack(t *testing.T) {
	r := NewRegistry()
	wall := int64(time.Hour)
	r.wallClock = func() int64 { return wall }
	r.SetNode("host-a", "n1", "a:1")
	r.Add(2, 1, "host-a")
	failed := make(map[string]bool)
	fail := func() {
		t.Helper()
		label, _, err := r.Resolve(2, 1)
		if err != nil || addrOf(label) != "a:1" {
			t.Fatal(label, err)
		}
		failed[label] = true
		r.unreachable(label)
		r.reachable("n1")
	}
	for range 3 * labels {
		fail()
		wall++
	}
	if len(failed) != labels+1 {
		t.Fatalf("%d labels", len(failed))
	}
	wall -= int64(time.Second / 2) // as clocks are corrected
	if fail(); len(failed) != labels+1 {
		t.Errorf("%d labels after a correction", len(failed))
	}
	wall = 10
	before := len(failed)
	for range 2 * labels {
		fail()
	}
	r.SetNode("host-b", "n1", "a:1") // as after the node was replaced
	r.Add(2, 2, "host-b")
	label, _, _ := r.Resolve(2, 2)
	if len(failed) != before+labels || label == "a:1" {
		t.Errorf("labels of before are used again: %v, %s", failed, label)
	}
}

// Dragonboat may not forget a failure when it connects again. It then drops all messages while the clock
// is before that failure, without another attempt that could fail.
func TestConnectedNodeGetsALabelWhenClockIsSetBack(t *testing.T) {
	r := NewRegistry()
	wall := int64(time.Hour)
	r.wallClock = func() int64 { return wall }
	r.SetNode("host-a", "n1", "a:1")
	r.Add(2, 1, "host-a")
	last := "a:1"
	for _, step := range []time.Duration{time.Hour, -time.Minute, -time.Second / 2, time.Hour, -time.Minute, 0} {
		wall += int64(step)
		label, _, err := r.Resolve(2, 1)
		if err != nil || addrOf(label) != "a:1" || (label != last) != (step < -time.Second) {
			t.Errorf("after a step of %v, the label %s became %s: %v", step, last, label, err)
		}
		last = label
	}
}
