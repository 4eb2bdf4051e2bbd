package conclave

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// handlerPool runs the handlers of one Work call. A handler that succeeds keeps its slot: its ack claims
// the next job. Only the slots that get none that way return to Work, which waits for jobs.
type handlerPool struct {
	worker *Worker
	cfg    claimConfig
	// work is the context of Work, and life outlasts it by the time to finish.
	work, life context.Context
	handle     Handler
	busy       chan struct{} // has an element for each slot in use
	handlers   sync.WaitGroup
	stopped    atomic.Bool

	mu   sync.Mutex // protects done
	done []*Job     // waiting for their acks
}

// start runs the jobs that were claimed for a number of slots, and frees the other slots.
func (p *handlerPool) start(jobs []*Job, slots int) {
	if p.work.Err() != nil {
		p.worker.session.giveBack(jobs, stoppedWaiting)
		jobs = nil
	}
	for _, job := range jobs {
		p.handlers.Go(func() { p.run(job) })
	}
	for range slots - len(jobs) {
		<-p.busy
	}
}

// stop waits for the handlers, whose acks then claim no more jobs.
func (p *handlerPool) stop() {
	p.stopped.Store(true)
	p.handlers.Wait()
}

func (p *handlerPool) run(job *Job) {
	ack := false
	defer func() { // the handler may exit its goroutine
		if !ack {
			<-p.busy
		}
	}()
	if ack = job.do(p.work, p.life, p.handle); !ack {
		return
	}
	p.mu.Lock()
	p.done = append(p.done, job)
	first := len(p.done) == 1
	p.mu.Unlock()
	if !first {
		return
	}
	runtime.Gosched() // handlers that finish together share a request
	p.mu.Lock()
	done := p.done
	p.done = nil
	p.mu.Unlock()
	for len(done) > maxAcksPerClaim {
		part := slices.Clip(done[:maxAcksPerClaim])
		p.handlers.Go(func() { p.ack(part) })
		done = done[maxAcksPerClaim:]
	}
	p.ack(done)
}

// ack acks jobs, and passes their slots on.
func (p *handlerPool) ack(done []*Job) {
	w := p.worker
	ctx, stop := w.reporting(context.WithoutCancel(p.life))
	defer stop()
	var next []*Job
	errs := make([]error, len(done))
	if p.work.Err() == nil && !p.stopped.Load() {
		next, errs = w.ackAndClaim(ctx, done, p.cfg, nil)
	} else {
		inParallel(done, func(j *Job) { errs[slices.Index(done, j)] = j.Ack(ctx) })
	}
	for i, j := range done {
		if !j.isFinished() {
			j.end() // the ack was rejected; without extensions, the job runs again
		}
		if errs[i] != nil {
			w.client.warnOfJob(outcomeLost, w.name, j.ID, errs[i])
		}
	}
	p.start(next, len(done))
}
