package timekeeper

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
)

// at returns exact readings of clocks that are so many seconds ahead.
func at(seconds ...float64) (clocks []span) {
	for _, s := range seconds {
		d := time.Duration(s * float64(time.Second))
		clocks = append(clocks, span{d, d})
	}
	return clocks
}

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		survey
		from, to source
		seconds  float64
	}{
		"another clock is wrong":        {survey{quorum: 2, system: at(0, 0, 7200)}, agreed, agreed, 0},
		"the own clock is wrong":        {survey{quorum: 2, system: at(0, -7200, -7200)}, unknown, agreed, -7200},
		"two of five are wrong":         {survey{quorum: 3, system: at(60, 60, 0, 0, 0)}, agreed, agreed, 0},
		"two of five, and one is down":  {survey{quorum: 3, system: at(-60, -60, 0, 0)}, agreed, held, 0},
		"a small difference":            {survey{quorum: 2, system: at(0, -0.25, -0.5)}, agreed, agreed, -0.25},
		"a single node":                 {survey{quorum: 1, system: at(-60)}, agreed, agreed, -60},
		"a start without peers":         {survey{quorum: 2, system: at(0)}, unknown, unknown, 0},
		"a start beside one right node": {survey{quorum: 2, system: at(0, 60), confirmed: at(60)}, unknown, held, 60},
		"two start and disagree":        {survey{quorum: 2, system: at(0, -60)}, unknown, guessed, -60},
		"one is behind the log":         {survey{quorum: 2, system: at(0, -60), logged: new(-5 * time.Second)}, unknown, guessed, 0},
		"both are behind the log":       {survey{quorum: 2, system: at(0, -60), logged: new(time.Hour)}, unknown, guessed, -60},
		"all disagree":                  {survey{quorum: 2, system: at(50, 60, 70)}, agreed, held, 0},
		"all disagree for long":         {survey{quorum: 2, system: at(50, 60, 70), overdue: true}, held, held, 50},
		"one of two is wrong for long":  {survey{quorum: 2, system: at(0, -60), overdue: true}, held, held, 0},
		"partitioned for long":          {survey{quorum: 2, system: at(60), overdue: true}, held, held, 0},
		"held times converge":           {survey{quorum: 2, system: at(-9, 9, 99), confirmed: at(3, 3)}, held, held, 3},
		"slow responses":                {survey{quorum: 2, system: []span{{}, {-time.Second, 1}, {-time.Second, 1}}}, agreed, agreed, 0},
	} {
		if move, to := c.decide(c.from); move.Seconds() != c.seconds || to != c.to {
			t.Errorf("%s: moves by %v to source %d, want %v s and %d", name, move, to, c.seconds, c.to)
		}
	}
}

func TestKeeperFollowsAQuorum(t *testing.T) {
	var log bytes.Buffer
	k, now := New(zerolog.New(&log)), time.Now()
	check := func(wantEarliest, wantLatest time.Duration, offsets ...time.Duration) {
		t.Helper()
		readings := map[string]*peers.ClockReading{"silent": nil}
		for i, offset := range offsets {
			readings[strconv.Itoa(i)] = &peers.ClockReading{Asked: now, Received: now, System: now.Round(0).Add(offset)}
		}
		k.update(now, []string{"0", "1", "2"}, readings)
		earliest, latest := k.Range()
		if time.Until(earliest).Round(time.Hour) != wantEarliest || time.Until(latest).Round(time.Hour) != wantLatest {
			t.Errorf("with the clocks %v, the time is from %v to %v", offsets, earliest, latest)
		}
	}
	for range 2 {
		check(time.Hour, time.Hour, 0, time.Hour, time.Hour) // the time before the first quorum does not count
	}
	if k.Offset("0") != -time.Hour+time.Microsecond || k.Offset("1") != 0 || strings.Count(log.String(), "differs") != 1 {
		t.Errorf("the offsets are %v and %v, and the log has:\n%s", k.Offset("0"), k.Offset("1"), &log)
	}
	check(time.Hour, time.Hour, 0, time.Hour, time.Hour, 0, 0) // learners have no vote
	check(0, time.Hour, 0, 0, time.Hour)
	now = now.Add(stepGrace + time.Second)
	check(0, 0, 0, 0, time.Hour)
}
