package call

import (
	"testing"
	"testing/synctest"
	"time"
)

// A client moves to the leader that its current node names, if it knows that
// node, and not too often. It ignores nodes that it has left.
func TestFollowTheLeader(t *testing.T) {
	e := newEndpoints([]string{"http://a", "http://b", "http://c"}, func(url string) *Node { return &Node{URL: url} })
	a, b, c := e.Nodes[0], e.Nodes[1], e.Nodes[2]
	e.Current.Store(0)
	for _, step := range []struct {
		at     *Node
		leader []string
		soon   bool // after it went somewhere
		want   *Node
	}{
		{at: b, leader: []string{"http://c"}, want: a},
		{at: a, leader: []string{"http://x", "http://c"}, want: c},
		{at: c, leader: []string{"http://a"}, soon: true, want: c},
		{at: c, leader: []string{"http://a"}, want: a},
		{at: a, leader: []string{"http://unknown"}, want: a},
	} {
		if !step.soon {
			e.followed.Store(0)
		}
		e.follow(step.at, step.leader)
		if got := e.Pick(); got != step.want {
			t.Errorf("after %s told of %v: at %s, want %s", step.at.URL, step.leader, got.URL, step.want.URL)
		}
	}
}

// A leader that has failed is followed again only after a while, and is not checked as a hint meanwhile.
func TestFailedLeaderIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEndpoints([]string{"http://a", "http://b"}, func(url string) *Node { return &Node{URL: url} })
		a, b := e.Nodes[0], e.Nodes[1]
		e.Current.Store(0)
		e.FailOver(a)
		<-time.After(avoidFailedFor - followPause)
		if unknown := e.follow(b, []string{"http://x", a.URL}); unknown || e.Pick() != b {
			t.Errorf("soon after the failure: at %s, and the leader is unknown: %t", e.Pick().URL, unknown)
		}
		<-time.After(followPause)
		if e.follow(b, []string{a.URL}); e.Pick() != a {
			t.Errorf("%v after the failure: at %s", avoidFailedFor, e.Pick().URL)
		}
	})
}
