package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/script"
)

// Scenario is a script whose results the manual determines. It is repeated under the run's faults, each
// time as a [trial] in a new namespace.
//
// Its calls have no deadline, so the SDK retries them until their outcome is known. A trial is abandoned
// after an error that a fault explains. Every other unexpected result is a violation. Any time can pass
// between two steps, so a scenario can check that something is not early, but not that it is punctual.
type Scenario struct {
	Name     string
	Workload history.Workload
	// Proves has the IDs of the guarantees that it checks. A trial must check all of them, and no other.
	Proves []string
	// Random says that a trial draws its steps, and may check only some of Proves.
	Random bool
	// Every is the mean pause between two trials at low rates; defaultEvery if it is 0.
	Every time.Duration
	// Authenticated restricts it to the production profile.
	Authenticated bool

	run func(*trial)
}

// Scenarios are all scenarios. They run only in a simulation.
var Scenarios = slices.Concat(
	queueScenarios, lockScenarios, denialScenarios, watchScenarios, deadlineScenarios, lossScenarios,
	barrierScenarios, electionScenarios, partitionScenarios, scheduleScenarios, mutexLimitScenarios, registryScenarios,
	sessionScenarios, keyScenarios, transferScenarios, inspectScenarios, counterScenarios,
)

const (
	defaultEvery = 12 * time.Second
	// stuckAfter is how long a trial may last in a healthy cluster.
	stuckAfter = 40 * time.Second
	manual     = script.Manual
)

var errStuck = errors.New("the trial is stuck")

// scenarios returns those that the load runs.
func (l *Load) scenarios() []Scenario {
	return slices.DeleteFunc(slices.Clone(Scenarios), func(s Scenario) bool {
		return !l.runs(s.Workload) || l.cfg.Machines == nil && !s.Workload.Scripted() || s.Authenticated && l.cfg.Profile == nil
	})
}

func (s Scenario) milestone() milestone {
	return milestone{workload: s.Workload, kind: history.TrialEnded, recipe: s.Name}
}

// startScenarios repeats each scenario until Stop. A check of progress needs a complete trial of each.
func (l *Load) startScenarios() {
	for i, s := range l.scenarios() {
		c := &client{load: l, workload: s.Workload, rand: l.rng(s.Workload, -100-i), number: l.numbers.Add(1), pace: newPace(2)}
		every := time.Duration(float64(cmp.Or(s.Every, defaultEvery)) * min(1, max(0.05/l.cfg.Rate, 0.25)))
		l.clients.Go(func() {
			for due := time.Now().Add(c.between(0, every)); c.next(); {
				if time.Now().After(due) || time.Duration(l.healthySince.Load()) > l.history.last(s.milestone()) {
					s.try(c)
					due = time.Now().Add(c.between(every/2, every*3/2))
				}
			}
		})
	}
}

// try runs one trial, and records its outcome.
func (s Scenario) try(c *client) {
	t := &trial{client: c, name: fmt.Sprintf("%s-%d", s.Name, c.load.unique())}
	t.ctx, t.abandon = context.WithCancelCause(c.load.life)
	var checked []string
	if s.Random {
		checked = append(checked, s.Proves...)
	}
	t.Passed = func(id string) {
		checked = append(checked, id)
		t.linger()
	}
	r := c.begin(history.TrialEnded)
	t.background.Go(t.watchProgress)
	err := script.Run(func() {
		t.sdk = t.newNamespace(t.name)
		s.run(t)
		t.OK(script.CheckDeclared(s.Proves, checked))
	})
	for _, session := range t.sessions {
		t.checkSession(session)
	}
	cause := context.Cause(t.ctx)
	t.end()
	r.Key, r.Value, r.Return = s.Name, t.name, c.load.history.Now()
	if err != nil {
		r.Outcome, r.Reason = history.Unknown, errors.Join(err, cause).Error()
	}
	switch {
	case err == nil:
	case errors.Is(cause, errStuck):
		c.complain("%s was stuck for %v in a healthy cluster: %v", t.name, stuckAfter, err)
	case cause == nil && !t.excused(err), alarming(err) && !errors.Is(err, conclave.ErrPermissionDenied):
		c.complain("%v in %s", err, t.name)
	}
	c.load.history.Add(r)
}

// errAbandoned ends a trial whose precondition a fault has removed.
var errAbandoned = errors.New("abandoned")

// excused reports whether a fault or the profile explains an error.
func (c *client) excused(err error) bool {
	return errors.Is(err, conclave.ErrCompacted) && c.load.cfg.Profile != nil || slices.ContainsFunc([]error{
		errAbandoned, conclave.ErrOutcomeUnknown, conclave.ErrUnavailable, conclave.ErrNoQuorum, conclave.ErrOverloaded, conclave.ErrNoSpace,
	}, func(excuse error) bool { return errors.Is(err, excuse) })
}

// watchProgress interrupts a trial that is stuck.
func (t *trial) watchProgress() {
	for began := t.load.history.Now(); pause.For(t.ctx, time.Second); {
		if healthy := time.Duration(t.load.healthySince.Load()); healthy != 0 && t.load.history.Now()-max(began, healthy) > stuckAfter {
			t.abandon(errStuck)
		}
	}
}

// linger sometimes pauses, so that faults also begin between the steps.
func (t *trial) linger() {
	if t.load.healthySince.Load() == 0 && t.chance(4) {
		pause.For(t.ctx, t.between(0, time.Second))
	}
}
