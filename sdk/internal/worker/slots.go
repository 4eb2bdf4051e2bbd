package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// slots passes a pool's slots from one job to the next. The slot of a handler that has ended goes to a job that was
// claimed ahead, or else to a job that an ack claims. A slot that gets no job in either way returns to Work, which waits for jobs.
type slots struct {
	mu    sync.Mutex // protects the fields below
	ahead lookahead
	done  []*Job // waiting for their acks
	// free counts the slots that have no handler, and for which no job is requested.
	free int
	// extra counts the claims without a slot: requested ahead, waiting, being returned, or done.
	extra int
	// sending counts the requests in flight. gathering is set while the next request is about to be sent.
	sending   int
	gathering bool
	returns   int         // counts how often waiting jobs were returned
	expiry    *time.Timer // is set while jobs may be waiting
}

// succeeded schedules the ack of a job, and records its handler's time. It returns the next job for the slot, or nil if no job waits.
func (p *handlerPool) succeeded(job *Job, took time.Duration) (next *Job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ahead.took = averaged(p.ahead.took, took)
	p.done = append(p.done, job)
	p.extra++
	if next = p.takeLocked(); next == nil {
		p.free++
	}
	p.flushLocked()
	return next
}

// vacate frees the slot of a handler whose job needs no ack.
func (p *handlerPool) vacate() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free++
	p.assignLocked()
}

func (p *handlerPool) takeLocked() *Job {
	if len(p.ahead.waiting) == 0 || p.work.Err() != nil {
		return nil
	}
	if p.ahead.outdated() {
		p.returnLocked(noHandler)
		return nil
	}
	job := p.ahead.take()
	if job != nil {
		p.extra--
	}
	return job
}

// assignLocked finds a use for the free slots. They do not return to Work while jobs may still arrive ahead, because
// those jobs would find no slot.
func (p *handlerPool) assignLocked() {
	for ; p.free > 0; p.free-- {
		if job := p.takeLocked(); job != nil {
			p.launch(job)
		} else if p.extra == 0 {
			<-p.busy
		} else {
			break
		}
	}
	p.flushLocked()
}

// outOfOrderLocked reports whether a single handler might start the jobs of a new claim before the jobs of an earlier claim.
func (p *handlerPool) outOfOrderLocked() bool {
	return cap(p.busy) == 1 && (p.sending > 0 || p.free > 0 && len(p.ahead.waiting) > 0)
}

// flushLocked sends the acks, unless more acks can join them without delaying a handler.
func (p *handlerPool) flushLocked() {
	if p.gathering || len(p.done) == 0 || p.outOfOrderLocked() || p.free == 0 && p.sending > 0 && len(p.done) < min(p.extra/4, maxAcksPerClaim) {
		return
	}
	p.gathering = true
	p.handlers.Go(func() {
		runtime.Gosched() // handlers that finish together share a request
		p.ack(p.gather())
	})
}

// gather returns the jobs that the next request acks, how many jobs it claims, and how often
// waiting jobs have been returned so far.
func (p *handlerPool) gather() (done []*Job, want demand, returns int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := min(len(p.done), maxAcksPerClaim)
	done, p.done = p.done[:n:n], p.done[n:]
	p.extra -= n
	if p.work.Err() == nil && !p.outOfOrderLocked() { // a return may have begun since flushLocked
		want.slots = min(max(p.free-len(p.done), 0), jobs.MaxPerCall)
		want.ahead = min(max(p.ahead.wanted(cap(p.busy))-p.extra, 0), 2*n, jobs.MaxPerCall-want.slots) // the number of jobs ahead grows gradually
	}
	p.free, p.extra = p.free-want.slots, p.extra+want.ahead
	p.ahead.requested += want.ahead
	p.sending, p.gathering = p.sending+1, false
	p.assignLocked()
	return done, want, p.returns
}

// ack acks jobs, and distributes the jobs that the same request claims.
func (p *handlerPool) ack(done []*Job, want demand, returns int) {
	w, began := p.worker, time.Now()
	ctx, stop := w.reporting(context.WithoutCancel(p.life))
	defer stop()
	got := w.ackAndClaim(ctx, done, want, p.cfg, nil)
	for i, j := range done {
		if !j.isFinished() {
			j.end() // the ack was rejected; without extensions, the job runs again
		}
		if got.errs[i] != nil {
			w.session.warnOfJob(outcomeLost, w.name, j.id, got.errs[i])
		}
		j.attemptEnded(got.errs[i])
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.sending--
	p.ahead.trip = averaged(p.ahead.trip, time.Since(began))
	if want != (demand{}) {
		p.ahead.allowed, p.ahead.claimed = got.allowsAhead, time.Now()
	}
	p.ahead.requested -= want.ahead
	started, stopping := min(want.slots, len(got.jobs)), p.work.Err() != nil
	if stopping {
		started = 0
	}
	for _, job := range got.jobs[:started] {
		p.launch(job)
	}
	p.ahead.add(got.jobs[started:])
	p.free += want.slots - started
	p.extra += len(got.jobs) - started - want.ahead
	if len(p.ahead.waiting) > 0 && p.expiry == nil {
		p.expiry = time.AfterFunc(maxAheadWait, p.expire)
	}
	switch {
	case stopping:
		p.returnLocked(stoppedWaiting)
	case p.returns != returns: // the new jobs must not pass the jobs that were returned meanwhile
		p.returnLocked(noHandler)
	case !p.ahead.allowed:
		p.returnLocked("the queue was paused or limited")
	default:
		p.assignLocked()
	}
}

// expire returns the waiting jobs if the handlers have become slow.
func (p *handlerPool) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.ahead.waiting) == 0 {
		p.expiry = nil
	} else if left := p.ahead.timeLeft(); left > 0 {
		p.expiry.Reset(left)
	} else {
		p.expiry, p.ahead.took = nil, maxAheadWait
		p.returnLocked(noHandler)
	}
}

// returnLocked returns the waiting jobs to the queue.
func (p *handlerPool) returnLocked(reason string) {
	jobs := p.ahead.takeAll()
	if len(jobs) > 0 {
		p.sending, p.returns = p.sending+1, p.returns+1
		p.handlers.Go(func() {
			p.worker.session.giveBack(jobs, reason)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.sending, p.extra = p.sending-1, p.extra-len(jobs)
			p.assignLocked()
		})
	}
	p.assignLocked()
}
