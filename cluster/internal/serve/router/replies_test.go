package router

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// A peer that reads no responses is not read either, and gets all of them later.
func TestUnreadResponsesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads, sent := make(chan struct{}), 0
		r := newReplies(func(response *peerv1.ProposeResponse) error {
			<-reads
			sent += len(response.GetOutcomes())
			return nil
		})
		r.unsent = make(chan struct{}, 1) // synctest cannot wait for goroutines that wait for a mutex
		r.add(t.Context(), []part{{calls: []uint64{1}, err: api.ErrOverloaded}})
		synctest.Wait()
		r.add(t.Context(), []part{{calls: []uint64{2}, err: api.ErrOverloaded}, {calls: []uint64{3}, err: api.ErrOverloaded}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if r.awaitReader(ctx) == nil {
			t.Error("the stream is read")
		}
		close(reads)
		r.wait()
		if err := r.awaitReader(t.Context()); err != nil || sent != 3 {
			t.Errorf("%d outcomes were sent: %v", sent, err)
		}
	})
}
