package servertest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// waitInLine starts a wait that lasts until the test ends, and returns once a mutex has n waiters.
func waitInLine(t *testing.T, c *conclave.Client, name string, n int, lock func(context.Context)) {
	t.Helper()
	var waiting sync.WaitGroup
	waiting.Go(func() { lock(t.Context()) })
	t.Cleanup(waiting.Wait)
	testkit.Until(t, patience, "the number of waiters", func() bool { return len(info(t, c, name).Waiters) == n })
}

func TestExplainFindsCyclesThroughSharedLocks(t *testing.T) {
	type pool func(*conclave.Session) *conclave.Mutex
	var (
		reader    pool = func(s *conclave.Session) *conclave.Mutex { return s.Mutex("pool", conclave.Shared()) }
		writer    pool = func(s *conclave.Session) *conclave.Mutex { return s.Mutex("pool") }
		semaphore pool = func(s *conclave.Session) *conclave.Mutex { return s.Semaphore("pool", 2) }
	)
	for name, test := range map[string]struct {
		held, wanted pool
		blocked      int // of the two holders of the pool
		cycle        bool
	}{
		"a writer waits for all readers":    {reader, writer, 1, true},
		"another holder may release a slot": {semaphore, semaphore, 1, false},
		"all holders are blocked":           {semaphore, semaphore, 2, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := alone(t)
			holders, owner := []*conclave.Session{open(t, c), open(t, c)}, open(t, c)
			for _, m := range []*conclave.Mutex{test.held(holders[0]), test.held(holders[1]), owner.Mutex("m")} {
				if _, err := m.Lock(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			for i, s := range holders[:test.blocked] {
				waitInLine(t, c, "m", i+1, func(ctx context.Context) { _, _ = s.Mutex("m").Lock(ctx) })
			}
			waitInLine(t, c, "pool", 1, func(ctx context.Context) { _, _ = test.wanted(owner).Lock(ctx) })
			why, err := c.Explain(t.Context(), "m", "")
			if err != nil {
				t.Fatal(err)
			}
			if text := fmt.Sprint(why.Sentences); (len(why.Cycle) > 0) != test.cycle || !test.cycle && strings.Contains(text, "cycle") {
				t.Errorf("the cycle is %q: %s", why.Cycle, text)
			}
		})
	}
}

func TestExplainNamesAllPartsOfAWait(t *testing.T) {
	c := alone(t)
	if _, err := open(t, c).Mutex("a").Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := open(t, c)
	waitInLine(t, c, "a", 1, func(ctx context.Context) { _, _ = s.All(s.Mutex("a"), s.Mutex("b")).Lock(ctx) })
	why, err := c.Explain(t.Context(), "a", "")
	if err != nil || !strings.Contains(fmt.Sprint(why.Sentences), "it also needs mutex  {mutex b}") {
		t.Errorf("%v, %v", why, err)
	}
}

func TestOverviewOfARestoredNamespace(t *testing.T) {
	from, to := alone(t), alone(t)
	if err := from.Queue("q").Bury(t.Context(), fillQueue(t, from, "q", 1)[0], "mailbox full"); err != nil {
		t.Fatal(err)
	}
	dead := func() bool {
		overview, err := to.Overview(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(overview.Findings, func(f conclave.Finding) bool { return strings.Contains(fmt.Sprint(f.Detail), "mailbox full") })
	}
	var backup bytes.Buffer
	if err := from.BackupNamespace(t.Context(), &backup, 0, nil); err != nil || dead() {
		t.Fatalf("before the restore: %v", err)
	}
	if _, err := to.RestoreNamespace(t.Context(), &backup, 1); err != nil || !dead() {
		t.Fatalf("the dead job is not reported: %v", err)
	}
}

func TestOverviewOfAnotherNamespace(t *testing.T) {
	own, other := alone(t), alone(t)
	if err := other.Queue("q").Bury(t.Context(), fillQueue(t, other, "q", 1)[0], "mailbox full"); err != nil {
		t.Fatal(err)
	}
	if got, err := own.OverviewOf(t.Context(), other.NamespaceAddress()); err != nil || got.TotalFindings != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
}
