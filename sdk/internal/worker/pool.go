package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// stopTimeout is how long a handler may outlast its context before it is abandoned.
const stopTimeout = 2 * time.Second

// minAbandoned is how many abandoned handlers Work tolerates at least: a job that hangs
// leaves a handler behind in each of its default attempts.
const minAbandoned = 10

// handlerPool runs the handlers of one Work call.
type handlerPool struct {
	worker *Worker
	cfg    Options
	// work ends when Work stops, which fail causes. life ends the grace period later.
	work, life context.Context
	fail       context.CancelCauseFunc
	handle     Handler
	busy       chan struct{}  // has an element for each slot in use
	handlers   sync.WaitGroup // does not count abandoned handlers
	slots
}

func newHandlerPool(w *Worker, n int, cfg Options, work, life context.Context, fail context.CancelCauseFunc, handle Handler) *handlerPool {
	p := &handlerPool{worker: w, cfg: cfg, work: work, life: life, fail: fail, handle: handle, busy: make(chan struct{}, n)}
	p.cfg.ConfirmLater = true
	return p
}

// start runs the jobs that were claimed for a number of slots, and frees the other slots.
func (p *handlerPool) start(jobs []*Job, slots int) {
	if p.work.Err() != nil {
		p.worker.session.giveBack(jobs, stoppedWaiting)
		jobs = nil
	}
	for _, job := range jobs {
		p.launch(job)
	}
	for range slots - len(jobs) {
		<-p.busy
	}
}

// stop returns the jobs that wait, and waits for the handlers that are not abandoned.
func (p *handlerPool) stop() {
	p.mu.Lock()
	p.returnLocked(stoppedWaiting)
	p.mu.Unlock()
	p.handlers.Wait()
}

// supervise calls the handler, and abandons it if it outlasts its context by stopTimeout.
func (p *handlerPool) supervise(ctx context.Context, job *Job, abandoned *bool) error {
	ended, watched := make(chan struct{}), make(chan struct{})
	unwatch := context.AfterFunc(ctx, func() {
		defer close(watched)
		if errors.Is(context.Cause(job.ctx), fault.ErrReleased) { // the handler has finished its job, and may go on
			select {
			case <-p.life.Done():
			case <-ended:
				return
			}
		}
		if pause.Unless(context.Background(), ended, stopTimeout) {
			*abandoned = true
			p.abandon(job)
		}
	})
	defer func() {
		if close(ended); !unwatch() {
			<-watched
		}
		if *abandoned {
			p.count(-1)
		}
	}()
	return p.handle(ctx, job)
}

// abandon frees the slot of a handler that still runs, and lets its claim expire.
func (p *handlerPool) abandon(job *Job) {
	w := p.worker
	w.session.keeper.remove(job)
	job.attemptEnded(nil)
	n := p.count(1)
	w.session.calls.Warnings.Error("conclave: abandoning a handler that ignores its canceled context", "queue", w.name, "job", job.id, "abandoned", n)
	if n > max(cap(p.busy), minAbandoned) {
		p.fail(w.session.calls.Errors.New(fault.HandlersAbandoned, fmt.Sprintf("%d handlers ignore their canceled contexts; restart the process", n)))
	}
	p.vacate()
	p.handlers.Done()
}

// count changes the number of abandoned handlers of the queue, and returns the new number.
// Handlers of earlier sessions count too.
func (p *handlerPool) count(change int64) int {
	n, _ := p.worker.session.abandoned.LoadOrStore(p.worker.name, new(atomic.Int64))
	return int(n.(*atomic.Int64).Add(change))
}

// launch runs a job in a slot that is in use.
func (p *handlerPool) launch(job *Job) {
	p.handlers.Add(1)
	go p.run(job)
}

// run runs a job, and then each waiting job that takes over its slot.
func (p *handlerPool) run(job *Job) {
	var abandoned bool
	defer func() { // the handler may exit its goroutine
		if abandoned {
			return
		}
		if job != nil {
			p.vacate()
		}
		p.handlers.Done()
	}()
	handle := func(ctx context.Context, job *Job) error { return p.supervise(ctx, job, &abandoned) }
	for job != nil {
		began := time.Now()
		if !job.do(p.work, p.life, handle) {
			return
		}
		job = p.succeeded(job, time.Since(began))
	}
}
