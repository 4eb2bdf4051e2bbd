package founders

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// retryPause is the mean time between two attempts. It varies, so that founders do not keep
	// outbidding each other.
	retryPause = 200 * time.Millisecond
	// reportEvery is how often a founder repeats why it waits.
	reportEvery = 10 * time.Second
	secretBytes = 32
)

// Options connect a founder to the others.
type Options struct {
	// Call sends a request to another founder. Its error says why there is no response.
	Call func(context.Context, api.Founder, Request) (Response, error)
	// Grace is how long a majority waits for the other founders, whose data may differ.
	Grace time.Duration
	Log   zerolog.Logger
}

// Agree returns the plan once it is decided, or an error when ctx is done or the record cannot
// be stored. It logs why it waits.
func (f *Founder) Agree(ctx context.Context, opts Options) (*Plan, error) {
	a := &agreement{Founder: f, Options: opts, self: f.Record(), began: time.Now(), differing: make(map[string]api.Source)}
	for {
		if record := f.Record(); record.Decided {
			return record.Plan, nil
		}
		plan, err := a.attempt(ctx)
		if err == nil && plan != nil {
			err = f.decide(plan)
		}
		if err != nil {
			return nil, err
		}
		if plan == nil && !pause.For(ctx, retryPause/2+rand.N(retryPause)) {
			return nil, fmt.Errorf("stopped before the founding members agreed on a cluster: %w", context.Cause(ctx))
		}
	}
}

// agreement is a running Agree.
type agreement struct {
	*Founder
	Options
	self  Record
	began time.Time
	// differing has the undecided founders that prepared something else. One stays here when it
	// stops, so that the others do not proceed while the operator copies its data.
	differing map[string]api.Source

	reported   string
	reportedAt time.Time
}

// attempt returns the plan that was chosen, or nil if there is none yet.
func (a *agreement) attempt(ctx context.Context) (*Plan, error) {
	responses, absent, err := a.broadcast(ctx, Request{})
	if err != nil {
		return nil, err
	}
	ready, ballot := 0, uint64(0)
	for name, response := range responses {
		r := response.Record
		if r == nil || r.Decided {
			delete(a.differing, name)
		}
		switch {
		case r == nil || r.Decided && !r.Plan.admits(a.self.Name, a.self.Incarnation):
			absent = append(absent, fmt.Sprintf("node %q runs in a cluster that does not recognize this data directory: restore that node too, or run `conclave "+
				"member replace %s` against it and start this node with an empty directory and --initial-cluster-state existing", name, a.self.Name))
		case r.Decided && difference(a.self.Source, name, r.Source) != "":
			absent = append(absent, difference(a.self.Source, name, r.Source)+", and has started a cluster with it: to join that cluster, "+
				"start this node with an empty directory and --initial-cluster-state existing")
		case r.Decided:
			return r.Plan, nil
		case difference(a.self.Source, name, r.Source) != "":
			a.differing[name] = r.Source
		default:
			delete(a.differing, name)
			ready, ballot = ready+1, max(ballot, r.Promised)
		}
	}
	if len(a.differing) > 0 {
		a.report(zerolog.ErrorLevel, a.mismatch(responses))
		return nil, nil
	}
	if len(absent) > 0 && (!a.majority(ready) || time.Since(a.began) < a.Grace) {
		slices.Sort(absent)
		a.report(zerolog.WarnLevel, fmt.Sprintf("this node has %s, and is waiting for the other founding members of its cluster; %s",
			a.self.Source.Label, strings.Join(absent, "; ")))
		return nil, nil
	}
	return a.propose(ctx, ballot+1)
}

// propose runs one ballot. A founder grants each ballot once, so at most one proposer gets a
// majority for it.
func (a *agreement) propose(ctx context.Context, ballot uint64) (*Plan, error) {
	promises, err := a.vote(ctx, Request{Ballot: ballot})
	if promises == nil {
		return nil, err
	}
	plan, accepted := &Plan{ClusterID: max(1, rand.Uint64()), Incarnations: make(map[string]uint64)}, uint64(0)
	plan.Secret = make([]byte, secretBytes)
	_, _ = cryptorand.Read(plan.Secret) // never fails
	for name, p := range promises {
		plan.Time, plan.Incarnations[name] = max(plan.Time, p.Time), p.Record.Incarnation
	}
	for _, p := range promises {
		if r := p.Record; r.Accepted > accepted && admitsAll(r.Plan, promises) {
			plan, accepted = r.Plan, r.Accepted
		}
	}
	if acceptances, err := a.vote(ctx, Request{Ballot: ballot, Plan: plan}); acceptances == nil {
		return nil, err
	}
	return plan, nil
}

// admitsAll reports whether founders can follow a plan. They cannot if one was restored again
// after the plan was made.
func admitsAll(plan *Plan, founders map[string]Response) bool {
	for name, f := range founders {
		if !plan.admits(name, f.Record.Incarnation) {
			return false
		}
	}
	return true
}

// vote returns the responses that grant a request, or nil unless they are a majority that
// includes this founder.
func (a *agreement) vote(ctx context.Context, req Request) (map[string]Response, error) {
	responses, _, err := a.broadcast(ctx, req)
	maps.DeleteFunc(responses, func(_ string, r Response) bool { return !r.Granted || r.Record == nil })
	if _, own := responses[a.self.Name]; !own || !a.majority(len(responses)) {
		return nil, err
	}
	return responses, nil
}

func (a *agreement) majority(founders int) bool { return founders > len(a.self.Source.Members)/2 }

// broadcast sends a request to all founders, including this one. It returns the responses by
// name, and why each of the others is missing.
func (a *agreement) broadcast(ctx context.Context, req Request) (responses map[string]Response, absent []string, err error) {
	req.Name, req.Incarnation, req.Source = a.self.Name, a.self.Incarnation, a.self.Source
	own, err := a.Handle(req)
	if err != nil {
		return nil, nil, err
	}
	responses = map[string]Response{a.self.Name: own}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, m := range a.self.Source.Members {
		if m.Name == a.self.Name {
			continue
		}
		calls.Go(func() {
			response, err := a.Call(ctx, m, req)
			if r := response.Record; err == nil && r != nil {
				err = r.check(m.Name)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				absent = append(absent, fmt.Sprintf("node %q at %s: %v", m.Name, m.URL, err))
				return
			}
			responses[m.Name] = response
		})
	}
	calls.Wait()
	return responses, absent, nil
}

// check returns an error unless a record from the network is a valid one of the named founder.
func (r *Record) check(name string) error {
	switch {
	case r.Name != name:
		return fmt.Errorf("the URL belongs to node %q", r.Name)
	case r.Plan == nil && (r.Decided || r.Accepted != 0):
		return errors.New("its response has no plan")
	}
	return nil
}

// mismatch says how the founders differ, and what to do.
func (a *agreement) mismatch(responses map[string]Response) string {
	parts := []string{"the founding members of this cluster do not match, so it cannot serve requests: this node has " + a.self.Source.Label}
	sources, sameData := make(map[string]api.Source), true
	for name, response := range responses { // all of them, so that each founder names the same node
		if r := response.Record; r != nil && !r.Decided {
			sources[name] = r.Source
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.differing)) {
		other := a.differing[name]
		parts = append(parts, difference(a.self.Source, name, other))
		sources[name], sameData = other, sameData && other.Digest == a.self.Source.Digest
	}
	if !sameData {
		parts = append(parts, remedy(sources))
	}
	return strings.Join(parts, "; ")
}

// report logs why the founder waits: a new error at once, and anything else now and then.
func (a *agreement) report(level zerolog.Level, why string) {
	if time.Since(a.reportedAt) >= reportEvery || level == zerolog.ErrorLevel && why != a.reported {
		a.reported, a.reportedAt = why, time.Now()
		a.Log.WithLevel(level).Msg(why)
	}
}
