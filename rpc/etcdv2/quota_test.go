package etcdv2_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// limit sets the quotas of the default namespace and writes until one of them rejects a put.
func (s *site) limit(maxBytes, maxWrites int64) reply {
	s.t.Helper()
	if _, err := s.node.SetQuota(s.t.Context(), "default", &maxBytes, &maxWrites); err != nil {
		s.t.Fatal(err)
	}
	var got reply
	testkit.Until(s.t, patience, "the quota rejects a put", func() bool {
		got = s.call("PUT", "/filler", "value="+strings.Repeat("x", 1000))
		return got.status/100 != 2
	})
	return got
}

// v2 clients discard the body of a 5xx response and report a lost leader.
func TestQuotaErrorReachesTheClient(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	if got := s.limit(0, 1); got.status != http.StatusTooManyRequests || !strings.Contains(got.body, "--max-writes") {
		t.Errorf("over the write quota: %d %s", got.status, got.body)
	}
	s = newSite(t)
	if got := s.limit(1, 0); got.status != http.StatusTooManyRequests || !strings.Contains(got.body, "--max-size") {
		t.Errorf("over the size quota: %d %s", got.status, got.body)
	}
}

func TestDeleteOverQuota(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, key := range []string{"/locks/a", "/jobs/a", "/tree/sub/a"} {
		s.call("PUT", key, "value=1")
	}
	s.limit(1, 0)
	if got := s.ask("DELETE", "/locks/a?prevValue=2", ""); got.ErrorCode != 101 {
		t.Errorf("a delete with a false condition: %+v", got)
	}
	for _, target := range []string{"/locks/a?prevValue=1", "/jobs/a", "/tree/sub?recursive=true", "/filler"} {
		if got := s.call("DELETE", target, ""); got.status != http.StatusOK {
			t.Errorf("DELETE %s: %d %s", target, got.status, got.body)
		}
	}
	if left := s.keys(); len(left) != 0 {
		t.Errorf("keys are left: %v", left)
	}
}

func TestRefreshOverQuota(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	lock := s.ask("PUT", "/lock", "value=me&ttl=600").Node
	dir := s.ask("PUT", "/dir", "dir=true&ttl=600").Node
	s.call("PUT", "/dir/inner", "value=1")
	s.call("PUT", "/permanent", "value=1")
	s.limit(1, 0)
	testkit.Until(t, patience, "the TTL decreases", func() bool { return s.ask("GET", "/dir", "").Node.TTL <= 597 })

	for _, c := range []struct {
		before       node
		form, action string
	}{
		{lock, "", "set"},
		{lock, "&prevExist=true", "update"},
		{lock, "&prevValue=me", "compareAndSwap"},
		{dir, "&prevExist=true&dir=true", "update"},
	} {
		got := s.ask("PUT", c.before.Key, "refresh=true&ttl=600"+c.form)
		if got.Action != c.action || got.PrevNode == nil || got.Node.Dir != c.before.Dir || got.Node.ModifiedIndex != c.before.ModifiedIndex {
			t.Fatalf("refresh of %s%s: %+v", c.before.Key, c.form, got)
		}
		for _, now := range []node{got.Node, s.ask("GET", c.before.Key, "").Node} {
			if gained := now.Expiration.Sub(*c.before.Expiration); gained < 2*time.Second {
				t.Errorf("refresh of %s%s gained %v", c.before.Key, c.form, gained)
			}
		}
	}
	if got := s.ask("PUT", "/lock", "refresh=true&ttl=600&prevValue=other"); got.ErrorCode != 101 {
		t.Errorf("a refresh with a false condition: %+v", got)
	}
	// Each of these needs a write.
	for key, form := range map[string]string{"/lock": "ttl=900", "/permanent": "ttl=600", "/dir/inner": "ttl=600", "/absent": "ttl=600&prevExist=false"} {
		if got := s.call("PUT", key, "refresh=true&"+form); got.status != http.StatusTooManyRequests {
			t.Errorf("refresh of %s with %s: %d %s", key, form, got.status, got.body)
		}
	}
}

// With one write per second, the lease of a TTL is granted and the put is rejected.
func TestRejectedPutLeavesNoLease(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.limit(0, 1)
	tick, keys := time.NewTicker(50*time.Millisecond), 0
	defer tick.Stop()
	for range 50 {
		<-tick.C
		if s.call("PUT", "/a", "value=1&ttl=600").status/100 == 2 {
			keys = 1
		}
	}
	if got := s.leases(); got != keys {
		t.Errorf("%d leases for %d keys", got, keys)
	}
}
