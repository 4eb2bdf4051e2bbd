package leader

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func TestRejectedOwnCommandsAreLoggedAndBackedOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := newShard(t)
		synctest.Wait()
		s.config.Log = zerolog.New(zerolog.SyncWriter(&log))
		s.config.Floor = func() uint64 { return 4 }
		s.due.Store(1)
		s.elect(1)
		proposals := 0
		for began := time.Now(); time.Since(began) < 10*time.Second; proposals++ {
			e := <-s.proposed
			if e.Commands[0].GetRights() != math.MaxUint64 {
				t.Fatalf("%v lacks the cluster's authority", e.Commands[0])
			}
			s.Applied(e.Header.GetBatchId(), []*logv1.Result{{Refusal: &logv1.Refusal{Reason: logv1.Reason_REASON_STALE_RIGHTS}}})
		}
		synctest.Wait()
		if logged := strings.Count(log.String(), "STALE_RIGHTS"); proposals > 20 || logged != proposals {
			t.Errorf("%d proposals in 10 s, %d of them logged; want at most 20, all logged", proposals, logged)
		}
	})
}

// Guarantee U1: the first release rejects a command with an unknown field.
func TestOwnCommandsAreUnmarkedWithoutAuthentication(t *testing.T) {
	s := newShard(t)
	s.due.Store(1)
	s.elect(1)
	if command := (<-s.proposed).Commands[0]; command.GetExpireTimers() == nil || command.GetRights() != 0 {
		t.Errorf("proposed %v, want an unmarked expiry", command)
	}
}
