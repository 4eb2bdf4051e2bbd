package conclave

import (
	"context"
	"time"
)

// GraceOption is an option of Work, Lead and Session.Mutex.
type GraceOption interface {
	WorkOption
	CampaignOption
	MutexOption
}

// FinishWithin sets a grace period for shutdown. Handlers, and the functions of Lead and Mutex.Do, can
// continue for up to d after the context given to Work, Lead or Do has ended. No new work starts, and
// a loss still cancels them immediately. A function that loops until shutdown should check the context
// given to Lead or Do. The default is 20 s for Work, and 0 for the others.
func FinishWithin(d time.Duration) GraceOption { return graceOption(d) }

type graceOption time.Duration

func (d graceOption) applyWork(cfg *workConfig)   { cfg.grace = time.Duration(d) }
func (d graceOption) applyCampaign(cfg *campaign) { cfg.grace = time.Duration(d) }
func (d graceOption) applyMutex(m *Mutex)         { m.grace = time.Duration(d) }

// outlast returns a copy of ctx that ends grace later. The caller must call stop.
func outlast(ctx context.Context, grace time.Duration) (life context.Context, stop func()) {
	if grace <= 0 {
		return ctx, func() {}
	}
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	over := make(chan struct{})
	leave := context.AfterFunc(ctx, func() {
		patience := time.NewTimer(grace)
		defer patience.Stop()
		select {
		case <-patience.C:
			end(errStopping)
		case <-over:
		}
	})
	return life, func() {
		leave()
		close(over)
		end(nil)
	}
}
