package run

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/spec"
)

// harm does the next injections of the schedule for the time d.
func (r *run) harm(ctx context.Context, d time.Duration) error {
	stopMoves := r.startMoves(ctx)
	defer stopMoves()
	stopChecks := r.startStatusChecks(ctx)
	defer stopChecks()
	until := time.Now().Add(d)
	if len(r.opt.Schedule) == 0 {
		return sleep(ctx, d)
	}
	checked := time.Now()
	for i := len(r.turns); i < len(r.opt.Schedule); i++ {
		injection := r.opt.Schedule[i]
		if time.Now().Add(injection.After).After(until) {
			break
		}
		if paused := time.Now(); paused.Sub(checked) > progressEvery || r.load.Stalled() {
			if err := r.checkProgress(ctx); err != nil {
				return err
			}
			checked = time.Now()
			until = until.Add(checked.Sub(paused)) // the check is not time under faults
		}
		if err := sleep(ctx, injection.After); err != nil {
			return err
		}
		if err := r.inject(ctx, i, injection); err != nil {
			return fmt.Errorf("injection %d: %w", i, err)
		}
	}
	if r.spec.Injections > 0 {
		return nil
	}
	return sleep(ctx, time.Until(until))
}

func (r *run) inject(ctx context.Context, i int, injection spec.Injection) error {
	f, ok := fault.Find(injection.Fault)
	if !ok {
		return fmt.Errorf("there is no fault %q", injection.Fault)
	}
	scene := &fault.Scene{
		ID: f.ID, Cluster: r.cluster, Client: r.client, History: r.history, Taken: r.taken,
		Rand: rand.New(rand.NewPCG(injection.Seed, uint64(i))), Hold: injection.Hold,
		Binary: r.opt.Binary, Previous: r.opt.Previous, Dir: r.opt.Work,
	}
	began := time.Now()
	err := f.Inject(ctx, scene)
	r.took(restart, scene.Restart)
	n := scene.End()
	r.turns = append(r.turns, turn{fault: f, target: scene.Target(), from: began, to: time.Now()})
	if n == 0 {
		r.vain[f.ID]++
	} else {
		r.done[f.ID] += n
		_, _ = fmt.Fprintf(r.opt.Log, "%8s  %s %-3d %s, %v\n", time.Since(r.began).Round(100*time.Millisecond),
			f.ID, r.done[f.ID], scene.Target(), time.Since(began).Round(10*time.Millisecond))
	}
	if fault.IsNothing(err) {
		return nil
	}
	return err
}
