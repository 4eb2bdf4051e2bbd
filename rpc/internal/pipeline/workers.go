package pipeline

import "time"

// workerLinger is how long an idle worker waits for a task.
const workerLinger = time.Second

// workers are goroutines that all streams share. Their stacks have grown, and growing a new one would take
// a tenth of a renewal's CPU time.
type workers chan func()

// run runs a task on an idle worker, or else on a new one, which is idle at most until stop is closed.
func (w workers) run(stop <-chan struct{}, task func()) {
	select {
	case w <- task:
	default:
		go w.work(stop, task)
	}
}

func (w workers) work(stop <-chan struct{}, task func()) {
	linger := time.NewTimer(workerLinger)
	for {
		task()
		linger.Reset(workerLinger)
		select {
		case task = <-w:
		case <-linger.C:
			return
		case <-stop:
			return
		}
	}
}
