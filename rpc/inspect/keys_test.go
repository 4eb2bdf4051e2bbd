package inspect

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// slowCounts takes 100 ms to count the keys of namespace 0. It returns how often it has counted.
type slowCounts [2]atomic.Int64

func (c *slowCounts) Query(_ context.Context, _ uint64, _ api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	if q.GetNamespaceId() == 0 {
		<-time.After(100 * time.Millisecond)
	}
	return &queryv1.Answer{Body: &queryv1.Answer_CountKeys{CountKeys: &queryv1.CountKeysResult{Keys: c[q.GetNamespaceId()].Add(1)}}}, nil
}

func TestALargeNamespaceDoesNotDelayOtherCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewKeyCounter(new(slowCounts), zerolog.Nop())
		go c.Run(t.Context())
		var large, small int64
		for range 500 {
			large, _ = c.Count(api.Namespace{ID: 0})
			<-time.After(time.Second / 2)
			small, _ = c.Count(api.Namespace{ID: 1})
			<-time.After(time.Second / 2)
		}
		if large < 5 || large > 12 || small < 400 {
			t.Errorf("in 500 s, the large namespace was counted %d times and the small one %d times", large, small)
		}
	})
}
