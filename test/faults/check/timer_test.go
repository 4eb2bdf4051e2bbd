package check

import (
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// requireFinding runs one checker, and requires a finding that contains want, or none if want is empty.
func requireFinding(t *testing.T, name string, check func(*book, *tally), want string, records ...history.Record) {
	t.Helper()
	tally := newTally(name, records)
	check(open(records, Options{}.withDefaults()), tally)
	got := strings.Join(failures(Report{Results: tally.results()}), "; ")
	if (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

// lasting returns a record with a TTL of 2 s. The times are in milliseconds.
func lasting(kind history.Kind, from, to time.Duration) history.Record {
	return history.Record{Kind: kind, Call: from * time.Millisecond, Return: to * time.Millisecond, TTL: 2 * time.Second, Lease: 1}
}

func TestTimers(t *testing.T) {
	serving, pending := lasting(history.Serving, 0, 9000), lasting(history.TimerPending, 1000, 4100)
	requireFinding(t, "on time", checkTimers, "", serving, lasting(history.TimerFired, 0, 2000), lasting(history.TimerPending, 0, 2900))
	requireFinding(t, "early", checkTimers, "ended within 1.99s", lasting(history.TimerFired, 0, 1990))
	requireFinding(t, "late", checkTimers, "still pending after 3.1s", serving, pending)
	requireFinding(t, "late by an outage", checkTimers, "", lasting(history.Serving, 0, 2000), lasting(history.Serving, 2200, 9000), pending)
	requireFinding(t, "later than an outage", checkTimers, "after 3.05s", lasting(history.Serving, 0, 2000), lasting(history.Serving, 2050, 9000), pending)
}

func TestOnlyADiskFaultExcusesADiskLimit(t *testing.T) {
	rejected := lasting(history.NumberAdded, 0, 1000)
	refuse(&rejected, noSpace)
	fault := func(id string, at time.Duration) history.Record {
		return history.Record{Kind: history.FaultBegun, Key: id, Call: at}
	}
	for _, c := range []struct {
		name       string
		fault      history.Record
		rejections string
	}{
		{"a full disk", fault("F17", 0), ""},
		{"a later full disk", fault("F17", time.Minute), "no disk was filled"},
		{"full memory", fault("F34", 0), "no disk was filled"},
	} {
		requireFinding(t, c.name, checkTimers, "ended within", c.fault, lasting(history.TimerFired, 0, 1000))
		requireFinding(t, c.name, checkRefusals, c.rejections, c.fault, rejected)
	}
}

func TestIdleClientsExcuseNoLateExpiry(t *testing.T) {
	granted, seen := lasting(history.LeaseGranted, 0, 1), lasting(history.LeaseSeen, 3500, 3501)
	requireFinding(t, "serving", checkLeases, "after its time", granted, seen, lasting(history.Serving, 0, 4000))
	requireFinding(t, "outage", checkLeases, "", granted, seen, lasting(history.Serving, 0, 2000))
}

func TestJobBeforeItsDelay(t *testing.T) {
	job := func(kind history.Kind, at time.Duration) history.Record {
		r := lasting(kind, at, at)
		r.Job, r.Values = 1, []string{"delay=1s"}
		return r
	}
	requireFinding(t, "early", checkQueues, "Q10", job(history.Enqueued, 0), job(history.Claimed, 900), job(history.Acked, 2000))
	requireFinding(t, "due", checkQueues, "", job(history.Enqueued, 0), job(history.Claimed, 1000), job(history.Acked, 2000))
}

func TestQueueLimits(t *testing.T) {
	ran := func(job uint64, lane string, from, to time.Duration) history.Record {
		return history.Record{Kind: history.JobRan, Job: job, Value: lane, Call: from, Return: to}
	}
	full := []history.Record{ran(1, "a", 0, 10), ran(2, "a", 0, 20), ran(3, "", 0, 5), ran(4, "", 0, 20)}
	requireFinding(t, "at the limits", checkQueueLimits, "", append(full, ran(5, "a", 10, 20))...)
	requireFinding(t, "queue", checkQueueLimits, "5 jobs ran", append(full, ran(5, "b", 4, 4))...)
	requireFinding(t, "lane", checkQueueLimits, "3 jobs of lane", append(full, ran(5, "a", 9, 9))...)
	requireFinding(t, "job", checkQueueLimits, "two handlers", append(full, ran(4, "", 19, 30))...)

	counted := func(second time.Duration, claims int64, pause string) history.Record {
		return history.Record{Kind: history.ClaimsCounted, Call: second * time.Second, Return: second * time.Second, Token: claims, Value: pause}
	}
	requireFinding(t, "at the rate", checkQueueLimits, "", counted(0, 0, ""), counted(60, 0, "a"), counted(61, 13, "b"))
	requireFinding(t, "after a quiet minute", checkQueueLimits, "Q19", counted(0, 0, ""), counted(60, 0, ""), counted(61, 13, ""), counted(62, 26, ""))
	requireFinding(t, "paused", checkQueueLimits, "during a pause", counted(0, 0, "a"), counted(1, 1, "a"))
}
