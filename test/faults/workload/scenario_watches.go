package workload

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var watchScenarios = []Scenario{
	{Name: "slow-watch", Workload: history.Watches, Every: 4 * time.Minute, Proves: []string{"D4"}, run: slowWatch},
	{Name: "resumed-watch", Workload: history.Watches, Proves: []string{"D4"}, run: resumedWatch},
}

// resumedWatch breaks a watch without a start revision before its first event, and writes before it reconnects.
func resumedWatch(t *trial) {
	c := t.dial(conclave.WithHTTPClient(&http.Client{Transport: confirmingTransport{t.rawClient().Transport}}))
	var confirmations atomic.Int32
	gap, endGap := context.WithCancel(t.ctx)
	defer endGap()
	next := subscribe(t, c.Watch(context.WithValue(t.ctx, confirmationKey{}, func() error {
		if confirmations.Add(1) > 1 {
			return nil
		}
		<-gap.Done()
		return io.ErrUnexpectedEOF
	}), "key"))
	t.until(func() bool { return confirmations.Load() > 0 })
	missed := must(t.sdk.Put(t.ctx, "key", ""))
	endGap()
	t.until(func() bool { return confirmations.Load() > 1 })
	later := must(t.sdk.Put(t.ctx, "key", ""))
	t.Equal("D4", "the event from before the reconnection", next().Revision, missed)
	t.Equal("D4", "the event after the reconnection", next().Revision, later)
}

// slowWatch stops reading a watch until the connection and the node's buffer are full, and then requires every event.
func slowWatch(t *trial) {
	const large, batches, perBatch = 24, 40, 128
	first := must(t.sdk.Put(t.ctx, "large", strings.Repeat("x", 128<<10)))
	// On a shared stream, the SDK would restart the watch before the node's buffer is full.
	watch := t.dial(conclave.WithoutPipeline()).Watch(t.ctx, "", conclave.WithPrefix(), conclave.WithPrevious(), conclave.FromRevision(first))
	want := []conclave.Revision{first}
	write := func() {
		for range large {
			want = append(want, must(t.sdk.Put(t.ctx, "large", "", conclave.KeepValue())))
		}
		for range batches {
			txn := t.sdk.Txn()
			for i := range perBatch {
				txn.Then(conclave.OpPut(fmt.Sprint(i), ""))
			}
			want = append(want, slices.Repeat([]conclave.Revision{must(txn.Commit(t.ctx)).Revision}, perBatch)...)
		}
	}
	var got []conclave.Revision
	for event, err := range watch {
		switch got = append(got, must(event, err).Revision); len(got) {
		case 1:
			write()
		case large + perBatch: // the watch has resumed, so it gets this one even if it has lost others
			want = append(want, must(t.sdk.Put(t.ctx, "end", "")))
		}
		if event.KV.Key == "end" {
			break
		}
	}
	t.Require("D4", slices.Equal(got, want), "a slow watch got %d events, which are not the %d that were written", len(got), len(want))
}
