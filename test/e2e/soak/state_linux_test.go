package soak

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const (
	// roundTime is the shortest time between two rounds of an activity.
	roundTime = 200 * time.Millisecond
	// stateTolerance is how much the memory for state may differ after ten times the rounds.
	stateTolerance = 0.10
	// settleTime is how long the memory for state must be constant for a reading. Rate limits refill sooner.
	settleTime = 2 * time.Second
	// retention outlasts any run.
	retention = 30 * 24 * time.Hour
)

// activity is one round of something that applications do all year. It leaves nothing held or pending.
type activity func(ctx context.Context, round int) error

// TestStateMemory checks that what applications have finished with takes no memory. It has a cluster of its
// own, because its retained jobs and counters grow on disk, which TestSoak forbids.
func TestStateMemory(t *testing.T) {
	t.Parallel()
	s := &soak{t: t, ctx: t.Context(), Cluster: profile.ForTest(t, profile.Config{})}
	activities := map[string]activity{
		"lock a new name":                s.lockNewNames(),
		"use a new counter":              s.useNewCounters(),
		"use a new rate limit":           s.useNewRates(),
		"drain a new queue":              s.drainNewQueues(),
		"retain jobs with results":       s.retainJobs(),
		"keep dead jobs":                 s.buryJobs("kept"),
		"expire dead jobs":               s.buryJobs("expiring", conclave.ExpireDead(retention)),
		"dial, lock and close":           s.lockOnce("request/"),
		"dial, wait for a lock, close":   s.waitForLockOnce("contended/"),
		"dial, get a large value, close": s.replaceDocument(),
	}
	rounds := max(int(*duration/roundTime/10), 1)
	s.runRounds(activities, 0, rounds)
	before := s.settledState()
	s.runRounds(activities, rounds, 10*rounds)
	after := s.settledState()
	for i, n := range s.Nodes {
		t.Logf("%s: %.0f bytes of state after %d rounds, and %.0f after %d", n.Name, before[i], rounds, after[i], 10*rounds)
		if math.Abs(after[i]-before[i]) > stateTolerance*before[i] {
			t.Errorf("the state of %s has changed by more than %.0f%%; its largest parts are:\n%s", n.Name, 100*stateTolerance, s.largestState(n))
		}
	}
}

// runRounds runs the same rounds of all activities concurrently. Any error ends the test.
func (s *soak) runRounds(activities map[string]activity, from, to int) {
	for name, do := range activities {
		s.running.Go(func() {
			for round := from; round < to && !s.t.Failed(); round++ {
				next := time.Now().Add(roundTime)
				ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
				if err := do(ctx, round); err != nil {
					s.t.Errorf("%s, round %d: %v", name, round, err)
				}
				cancel()
				pause.For(s.ctx, time.Until(next))
			}
		})
	}
	if s.running.Wait(); s.t.Failed() {
		s.t.FailNow()
	}
}

// settledState returns each node's memory for state, once the nodes agree and the short timers have fired.
func (s *soak) settledState() (state []float64) {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); pause.For(s.ctx, settleTime) {
		s.compareHashes()
		previous := state
		state = nil
		for _, n := range s.Nodes {
			state = append(state, s.gauges(n, "conclave_memory_state_bytes")[0])
		}
		if slices.Equal(state, previous) {
			return state
		}
	}
	s.t.Fatalf("the memory for state keeps changing without a load: %v", state)
	return nil
}

func (s *soak) largestState(n *profile.Node) string {
	lines := slices.DeleteFunc(strings.Split(s.scrape(n), "\n"), func(line string) bool {
		return !strings.HasPrefix(line, "conclave_memory_state_largest_bytes")
	})
	return strings.Join(lines, "\n")
}

func doNothing(context.Context, *conclave.Hold) error { return nil }

func (s *soak) lockNewNames() activity {
	session := s.session(s.Client(s.t, profile.ClientPort, profile.Lock))
	return func(ctx context.Context, round int) error {
		return session.Mutex(fmt.Sprint("invoice/", round)).Do(ctx, doNothing)
	}
}

func (s *soak) useNewCounters() activity {
	c := s.Client(s.t, profile.ClientPort, profile.Count)
	return func(ctx context.Context, round int) error {
		_, added := c.Counter(fmt.Sprint("usage/", round)).Add(ctx, 1)
		_, taken := c.Counter(fmt.Sprint("ids/", round)).Take(ctx, 10)
		return errors.Join(added, taken)
	}
}

func (s *soak) useNewRates() activity {
	c := s.Client(s.t, profile.ClientPort, profile.TakeTokens)
	return func(ctx context.Context, round int) error {
		return c.Rate(fmt.Sprint("user/", round), conclave.PerSecond(10)).Take(ctx)
	}
}

// jobs is a producer and a worker.
type jobs struct {
	client  *conclave.Client
	session *conclave.Session
}

func (s *soak) newJobs() jobs {
	c := s.Client(s.t, profile.ClientPort, profile.Work)
	return jobs{c, s.session(c)}
}

// claimNew enqueues a job with a new deduplication ID, and claims it.
func (j jobs) claimNew(ctx context.Context, queue string, round int) (*conclave.Job, error) {
	if _, err := j.client.Queue(queue).Enqueue(ctx, make([]byte, 500), conclave.WithDedup(fmt.Sprint("order/", round))); err != nil {
		return nil, err
	}
	claimed, err := j.session.Worker(queue).Claim(ctx, 1)
	if err != nil {
		return nil, err
	}
	return claimed[0], nil
}

func (s *soak) drainNewQueues() activity {
	j := s.newJobs()
	return func(ctx context.Context, round int) error {
		job, err := j.claimNew(ctx, fmt.Sprint("task/", round), round)
		if err != nil {
			return err
		}
		return job.Ack(ctx)
	}
}

func (s *soak) retainJobs() activity {
	j := s.newJobs()
	testkit.Must(s.t, s.Root.Queue("retained").Set(s.ctx, conclave.RetainDone(retention)))
	return func(ctx context.Context, round int) error {
		job, err := j.claimNew(ctx, "retained", round)
		if err != nil {
			return err
		}
		want := fmt.Sprint("result ", round)
		if err := job.Ack(ctx, conclave.WithResult([]byte(want))); err != nil {
			return err
		}
		end, err := j.client.Queue("retained").Wait(ctx, job.ID)
		if err == nil && string(end.Result) != want {
			return fmt.Errorf("got the result %q, want %q", end.Result, want)
		}
		return err
	}
}

func (s *soak) buryJobs(queue string, policy ...conclave.PolicyOption) activity {
	j := s.newJobs()
	if len(policy) > 0 {
		testkit.Must(s.t, s.Root.Queue(queue).Set(s.ctx, policy...))
	}
	return func(ctx context.Context, round int) error {
		job, err := j.claimNew(ctx, queue, round)
		if err != nil {
			return err
		}
		return job.Bury(ctx, "the order does not exist")
	}
}

// shortLived returns a function that dials a new client, uses it and closes it.
func (s *soak) shortLived(tasks ...profile.Task) func(context.Context, func(*conclave.Client) error) error {
	user := testkit.Value(s.User(s.ctx, tasks...))(s.t)
	return func(ctx context.Context, use func(*conclave.Client) error) error {
		c, err := s.Dial(ctx, profile.ClientPort, user)
		if err != nil {
			return err
		}
		return errors.Join(use(c), c.Close())
	}
}

// lockOnce has a short-lived client take a lock with a new name.
func (s *soak) lockOnce(prefix string) activity {
	withClient := s.shortLived(profile.Lock)
	return func(ctx context.Context, round int) error {
		return withClient(ctx, func(c *conclave.Client) error {
			return c.WithSession(ctx, func(ctx context.Context, session *conclave.Session) error {
				return session.Mutex(fmt.Sprint(prefix, round)).Do(ctx, doNothing)
			})
		})
	}
}

// waitForLockOnce is lockOnce for a lock that another session holds until the client waits for it.
func (s *soak) waitForLockOnce(prefix string) activity {
	c := s.Client(s.t, profile.ClientPort, profile.Lock, profile.ReadMutexes)
	holder, lock := s.session(c), s.lockOnce(prefix)
	return func(ctx context.Context, round int) error {
		name, waited := fmt.Sprint(prefix, round), make(chan error, 1)
		err := holder.Mutex(name).Do(ctx, func(held context.Context, _ *conclave.Hold) error {
			go func() { waited <- lock(ctx, round) }()
			for len(waited) == 0 {
				if info, err := c.GetMutex(held, name); err != nil || info.Waiting > 0 {
					return err
				}
				pause.For(held, 10*time.Millisecond)
			}
			return errors.Join(errors.New("the client did not wait"), <-waited)
		})
		if err != nil {
			return err
		}
		return <-waited
	}
}

// replaceDocument has a short-lived client end with a large response, which the nodes store for a retry.
func (s *soak) replaceDocument() activity {
	withClient, document := s.shortLived(profile.ReadKeys, profile.WriteKeys), strings.Repeat("d", 32<<10)
	return func(ctx context.Context, _ int) error {
		return withClient(ctx, func(c *conclave.Client) error {
			_, err := c.Txn().Then(conclave.OpPut("document", document, conclave.WithPrevious())).Commit(ctx)
			return err
		})
	}
}
