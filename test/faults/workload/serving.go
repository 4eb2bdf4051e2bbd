package workload

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	// probeEvery is the pause between two probes. Less than that is lost from the log clock at a change of leader.
	probeEvery = 200 * time.Millisecond
	// probeTimeout exceeds a forwarded commit at the longest drawn delay, and is shorter than an election.
	probeTimeout = 400 * time.Millisecond
)

// probeServing records the intervals in which the log clock of "default" must have run: those between two
// prompt commits of one Raft term. The checkers excuse lateness only outside of them. A real run has no probe,
// because a busy machine can also delay a timer.
func (l *Load) probeServing(every time.Duration) {
	nodes, node := l.pool.singles(history.Leases)[:len(l.cfg.Endpoints)], 0
	var lease int64
	var term uint64
	var since time.Duration
	probe := func(at single) (_ uint64, err error) {
		ctx, cancel := context.WithTimeout(l.life, probeTimeout)
		defer cancel()
		if lease == 0 {
			lease, err = at.grant(ctx, "default", 0, 24*time.Hour)
		} else {
			err = at.renew(ctx, "default", lease) // no limit rejects it
		}
		if err != nil {
			return 0, err
		}
		status, err := at.cluster.GetStatus(ctx, &conclavev1.GetStatusRequest{OfNamespace: "default"})
		return status.GetTerm(), err
	}
	for pause.For(l.life, every) {
		current, err := probe(nodes[node%len(nodes)])
		now := l.history.Now()
		if err != nil || current == 0 {
			node++
		} else if current == term {
			l.history.Add(history.Record{Kind: history.Serving, Call: since, Return: now})
		}
		term, since = current, now
	}
}
