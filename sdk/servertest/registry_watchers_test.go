package servertest

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// With many watchers, changes in quick succession share messages, and none is lost.
func TestManyWatchersShareMessages(t *testing.T) {
	const watchers, changes = 200, 100
	c := alone(t)
	s, messages := open(t, c), make(chan int)
	for range watchers {
		go func() {
			seen, n := 0, 0
			for update, err := range c.WatchInstanceChanges(t.Context(), "web") {
				if n++; err != nil || update.Snapshot {
					messages <- 0
				}
				if seen += len(update.Changes); seen == changes {
					messages <- n - 1
					return
				}
			}
		}()
		<-messages
	}
	began := time.Now()
	for n := range changes {
		register(t, s, conclave.Instance{ID: strconv.Itoa(n)})
	}
	most := 0
	for range watchers {
		most = max(most, <-messages)
	}
	if took := time.Since(began); most > 2+int(took/(200*time.Millisecond)) {
		t.Errorf("a watcher has got %d messages in %v", most, took)
	}
}

func TestCheckErrorIsOneShortLine(t *testing.T) {
	c := alone(t)
	r := register(t, open(t, c), conclave.Instance{ID: "1"})
	r.KeepChecked(checkEvery, func(context.Context) error { return errors.New("a\x1b[0m\nb\xff" + strings.Repeat("é", 1<<20)) })
	awaitStatus(t, c, "1", conclave.InstanceDown)
	for i, err := range c.Instances(t.Context(), "web") {
		if testkit.Must(t, err); !strings.HasPrefix(i.CheckError, "a [0m b") || !strings.HasSuffix(i.CheckError, "é") || len(i.CheckError) > 200 {
			t.Errorf("the error is %q", i.CheckError)
		}
	}
}
