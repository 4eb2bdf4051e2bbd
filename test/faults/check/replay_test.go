package check

import (
	"testing"

	"github.com/conclavehq/conclave/test/faults/history"
)

// A retried Lock writes its key again. The holder's guard still names the create revision.
func TestGuardOfARewrittenKey(t *testing.T) {
	state := newStore()
	state.apply(history.Event{KV: history.KV{Key: "k", Created: 5, Modified: 9, Version: 2}})
	for token, right := range map[int64]bool{0: false, 5: true, 9: false} {
		r := history.Record{If: []history.Op{{Type: history.IfCreateRevision, Key: "k", Number: token}}, Succeeded: true}
		if wrong := answered(state, &r, 10).wrong; (len(wrong) == 0) != right {
			t.Errorf("a successful guard with the token %d: %q", token, wrong)
		}
	}
}
