package leader

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/cluster/api"
)

// flood submits commands of a namespace until the queue rejects one, and returns how many it took.
func (l *fakeLog) flood(namespace uint32, size int) (accepted int) {
	l.t.Helper()
	for command := numberedCommand(namespace, size); ; accepted++ {
		if _, err := l.Submit(nil, [][]byte{command}, nil); errors.Is(err, api.ErrOverloaded) {
			return accepted
		} else if err != nil {
			l.t.Fatal(err)
		}
	}
}

// Beside floods that keep the queue full, a quiet namespace is never rejected, and waits for the entry
// in flight and at most one more per flood.
func TestQuietNamespaceBesideFloods(t *testing.T) {
	const quiet = 9
	for _, floods := range [][]int{{1}, {100 << 10}, {1, 100 << 10, 1}} { // sizes of their commands
		l := newFakeLog(t)
		l.open(5)
		l.serve()
		for range 20 {
			for i, size := range floods {
				l.flood(uint32(i+1), size)
			}
			place := l.must(quiet)[0]
			for waited := 0; ; waited++ {
				e := <-l.proposed
				l.apply(e)
				if slices.Contains(numbersOf(e), quiet) {
					break
				}
				if waited > len(floods) {
					t.Fatalf("floods %v: the quiet command waited for %d entries", floods, waited+1)
				}
			}
			l.wantResult(place, quiet)
		}
	}
}

// Namespaces with a backlog take turns by bytes, and each keeps its order.
func TestRoundRobinByBytes(t *testing.T) {
	l := newFakeLog(t, func(c *Config) { c.MaxBytes = 64 << 20 })
	l.open(5)
	for _, backlog := range []struct {
		namespace   uint32
		count, size int
	}{{1, 5, 600 << 10}, {2, 2, 3 << 20}} {
		for i := range backlog.count {
			if _, err := l.Submit(nil, [][]byte{numberedCommand(backlog.namespace, backlog.size+i)}, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	l.serve()
	var got [][2]int // namespace and sequence number
	for range 7 {
		e := <-l.proposed
		for _, c := range e.Commands {
			got = append(got, [2]int{int(c.GetNamespaceId()), len(c.GetPut().GetValue()) % 1024})
		}
		l.apply(e)
	}
	if diff := cmp.Diff([][2]int{{1, 0}, {2, 0}, {1, 1}, {1, 2}, {1, 3}, {2, 1}, {1, 4}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A forwarded message mixes namespaces, and only the flood's commands in it are rejected.
func TestFullQueueRejectsByNamespace(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	l.flood(1, 1)
	pending, err := l.Submit(nil, [][]byte{numberedCommand(1, 1), numberedCommand(2, 1)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	l.wantError(pending[0], api.ErrOverloaded)
	l.serve()
	l.apply(<-l.proposed)
	l.apply(<-l.proposed)
	l.wantResult(pending[1], 2)
}

func TestReserveIsBounded(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	queued := 0
	for namespace := range uint32(100) {
		queued += l.flood(namespace, 1)
	}
	if most := l.config.MaxOps * 3 / 2; queued > most {
		t.Errorf("%d commands are queued, want at most %d", queued, most)
	}
}

// Idle namespaces pass the flood's next entry, but only with one entry, and keep their own order.
func TestIdleNamespacesPassOneEntry(t *testing.T) {
	const large = 600 << 10
	l := newFakeLog(t, func(c *Config) { c.MaxBytes = 64 << 20 })
	l.open(5)
	for _, c := range [][2]int{{1, MaxBatchBytes}, {1, MaxBatchBytes}, {2, 1}, {2, 2}, {3, large}, {4, large}, {4, 1}} {
		if _, err := l.Submit(nil, [][]byte{numberedCommand(uint32(c[0]), c[1])}, nil); err != nil {
			t.Fatal(err)
		}
	}
	l.serve()
	var got [][][2]int // by entry, the namespaces and sizes
	for range 4 {
		e := <-l.proposed
		var commands [][2]int
		for _, c := range e.Commands {
			commands = append(commands, [2]int{int(c.GetNamespaceId()), len(c.GetPut().GetValue())})
		}
		got = append(got, commands)
		l.apply(e)
	}
	want := [][][2]int{{{2, 1}, {2, 2}, {3, large}}, {{1, MaxBatchBytes}}, {{4, large}, {4, 1}}, {{1, MaxBatchBytes}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
