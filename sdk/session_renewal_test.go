package conclave

import (
	"context"
	"net/http"
	"path"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// A session outlasts commits that take longer than it waits for one node, and nodes that never respond.
func TestSessionOutlastsSlowRenewals(t *testing.T) {
	renewsAfter := func(delay time.Duration) http.Handler {
		node := (&fakeNode{}).handler()
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if path.Base(r.URL.Path) == "RenewLease" {
				if ms, _ := strconv.ParseInt(r.Header.Get("Connect-Timeout-Ms"), 10, 64); ms == 0 || ms > ttlDefault.Milliseconds() {
					t.Errorf("a node may keep a renewal for %d ms", ms)
				}
				if !pause.For(r.Context(), delay) {
					broken()
				}
			}
			node.ServeHTTP(w, r)
		})
	}
	slow, silent := renewsAfter(ttlDefault*2/5), renewsAfter(time.Hour)
	for name, nodes := range map[string]network{
		"a slow cluster":   {"a": slow, "b": slow, "c": slow},
		"two silent nodes": {"a": silent, "b": silent, "c": renewsAfter(0)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := session(t, dial(t, []string{"http://a", "http://b", "http://c"}, nodes.everywhere()))
				if began := time.Now(); !pause.For(s.Context(), 10*ttlDefault) {
					t.Errorf("it ended after %v: %v", time.Since(began), context.Cause(s.Context()))
				}
			})
		})
	}
}
