package worker

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

const (
	// maxAheadWait is how long a job may wait for a handler. The job is returned before its claim would be confirmed.
	maxAheadWait = confirmAfter * 4 / 5
	// maxTrip caps the time of an ack in the estimate, so that slower handlers never claim ahead.
	maxTrip = 40 * time.Millisecond
	// maxClaimAge is how long after the latest claim a waiting job may start. A more urgent job may have been enqueued since.
	maxClaimAge = 40 * time.Millisecond
	// maxAheadBytes is the size of the waiting bodies from which a worker claims no more jobs ahead.
	maxAheadBytes = 1 << 20

	noHandler = "no handler became free"
)

// lookahead decides how many jobs a worker claims ahead, and keeps them until a handler is free
// (docs/contributing/client-protocol.md, "Claiming ahead"). It is not safe for concurrent use.
type lookahead struct {
	// allowed is set if the response to the latest claim allows claiming ahead.
	allowed bool
	// claimed is when the response to the latest claim arrived.
	claimed time.Time
	// requested counts the jobs that the requests in flight claim ahead.
	requested int
	// took and trip are moving averages of the time of a handler, and of an ack.
	took, trip time.Duration
	waiting    []waitingJob // by priority, then arrival
	bytes      int          // the size of the waiting bodies
}

type waitingJob struct {
	job     *Job
	arrived time.Time
}

func averaged(average, sample time.Duration) time.Duration {
	if average == 0 {
		return max(sample, 1)
	}
	return average + (sample-average)/8
}

// wanted returns how many claims without a slot keep the handlers busy during an ack.
func (a *lookahead) wanted(handlers int) int {
	trip := min(a.trip, maxTrip)
	if !a.allowed || a.took >= trip || a.bytes > maxAheadBytes {
		return 0
	}
	return int(min(1.5*float64(handlers)*float64(trip)/float64(a.took), jobs.MaxPerCall))
}

func (a *lookahead) add(jobs []*Job) {
	now := time.Now()
	for _, job := range jobs {
		at := len(a.waiting)
		for at > 0 && a.waiting[at-1].job.priority < job.priority {
			at--
		}
		a.waiting = slices.Insert(a.waiting, at, waitingJob{job, now})
		a.bytes += job.size
	}
}

// outdated reports whether the worker has stopped claiming, so that the waiting jobs could pass a more urgent job.
func (a *lookahead) outdated() bool {
	return a.requested == 0 && time.Since(a.claimed) >= maxClaimAge
}

// take removes the next job. It returns nil if no job waits, or if the next job has waited too long.
func (a *lookahead) take() *Job {
	if len(a.waiting) == 0 || time.Since(a.waiting[0].arrived) >= maxAheadWait {
		return nil
	}
	job := a.waiting[0].job
	a.waiting[0] = waitingJob{}
	a.waiting, a.bytes = a.waiting[1:], a.bytes-job.size
	return job
}

func (a *lookahead) takeAll() []*Job {
	jobs := make([]*Job, len(a.waiting))
	for i, w := range a.waiting {
		jobs[i] = w.job
	}
	a.waiting, a.bytes = nil, 0
	return jobs
}

// timeLeft returns the time until the oldest job has waited too long. At least one job must be waiting.
func (a *lookahead) timeLeft() time.Duration {
	oldest := slices.MinFunc(a.waiting, func(x, y waitingJob) int { return x.arrived.Compare(y.arrived) })
	return maxAheadWait - time.Since(oldest.arrived)
}
