package inspect

import (
	"fmt"
	"strings"
	"testing"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func TestGraphCountsEachWaiterOnce(t *testing.T) {
	read := &queryv1.GetWaitGraphResult{}
	for _, name := range "abcdxyz" {
		read.Mutexes = append(read.Mutexes, &queryv1.WaitGraphMutex{Mutex: &queryv1.MutexInfo{Name: string(name), Waiting: 1}})
	}
	for edge := range strings.FieldsSeq("ab ac bd cd cd xy yz zy qx") {
		read.Waits = append(read.Waits, &logv1.Blocked{Holds: edge[:1], WaitsFor: edge[1:]})
	}
	g, got := newGraph(read), ""
	for _, l := range g.Locks {
		got += fmt.Sprint(l.Name, l.Blocked, map[bool]string{true: "* ", false: " "}[l.Root()])
	}
	if want := "a1 b2 c2 d4* x1 y3 z3 "; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if cycles := Cycles(g.Locks...); len(cycles) != 1 || len(cycles[0]) != 2 || cycles[0][0].Name != "y" {
		t.Errorf("cycles: %v", cycles)
	}
	if cycles := Cycles(g.Locks[0]); cycles != nil {
		t.Errorf("a diamond has the cycles %v", cycles)
	}
}

func TestASemaphoreIsInACycleOnlyWithAllItsHolders(t *testing.T) {
	for _, c := range []struct {
		anyOf int32
		edges string // the held lock, the session, and the awaited lock
		cycle bool
	}{
		{0, "s1m m2s", true}, // a writer waits for all readers
		{1, "s1m m2s", true},
		{2, "s1m m2s", false},
		{2, "s1m s1x m2s x4m", false},
		{2, "s1m s3x m2s", false},
		{2, "s1m s3x m2s x4m", true},
	} {
		read := &queryv1.GetWaitGraphResult{}
		for _, m := range []*queryv1.MutexInfo{{Name: "s", AnyOf: c.anyOf}, {Name: "m"}, {Name: "x"}} {
			read.Mutexes = append(read.Mutexes, &queryv1.WaitGraphMutex{Mutex: m})
		}
		for edge := range strings.FieldsSeq(c.edges) {
			read.Waits = append(read.Waits, &logv1.Blocked{Holds: edge[:1], LeaseId: int64(edge[1]), WaitsFor: edge[2:]})
		}
		if cycles := Cycles(newGraph(read).Locks...); (len(cycles) > 0) != c.cycle {
			t.Errorf("%+v: %d cycles", c, len(cycles))
		}
	}
}

func TestOnlyAnUnusualHoldIsStuck(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		held   time.Duration
		recent []time.Duration // negative: broken
		stuck  bool
	}{
		{9 * time.Minute, nil, false},
		{11 * time.Minute, nil, true},
		{9 * time.Second, []time.Duration{time.Millisecond}, false},
		{11 * time.Second, []time.Duration{time.Millisecond}, true},
		{9 * time.Minute, []time.Duration{time.Minute}, false},
		{time.Minute, []time.Duration{time.Second, time.Second, time.Minute}, false},
		{time.Minute, []time.Duration{time.Second, -time.Hour}, true},
	} {
		holds := &logv1.HistoryTally{Count: int64(len(c.recent))}
		for _, d := range c.recent {
			if d < 0 {
				holds.Lost++
			} else {
				holds.HeldMs, holds.LongestHoldMs = holds.HeldMs+d.Milliseconds(), max(holds.LongestHoldMs, d.Milliseconds())
			}
		}
		l := &Lock{WaitedSinceMs: 1, MutexInfo: &queryv1.MutexInfo{Hold: &queryv1.MutexHold{LeaseId: 1, Card: &logv1.Card{SinceMs: now.Add(-c.held).UnixMilli()}}}}
		if l.judge(holds, now); l.Stuck != c.stuck {
			t.Errorf("held for %v after %v: stuck is %v", c.held, c.recent, l.Stuck)
		}
	}
}
