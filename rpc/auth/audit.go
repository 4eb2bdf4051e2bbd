package auth

import (
	"context"
	"io"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/time/rate"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// refusalsPerSecond bounds the refused and failed calls on record: who calls in a loop must not fill
// the disk.
const refusalsPerSecond = 20

// Audit records who did what to the cluster and to others, and what was refused: a line of
// JSON each. Values, passwords and tokens are not in it (promise A3). A nil Audit records
// nothing.
type Audit struct {
	log      zerolog.Logger
	refusals *rate.Limiter
}

// NewAudit returns an Audit that writes to out.
func NewAudit(out io.Writer) *Audit {
	return &Audit{
		log:      zerolog.New(zerolog.SyncWriter(out)).With().Timestamp().Logger(),
		refusals: rate.NewLimiter(refusalsPerSecond, 10*refusalsPerSecond),
	}
}

// did records an act and its outcome.
func (a *Audit) did(ctx context.Context, t *table, what string, err error) {
	if event := a.begin(err); event != nil {
		a.write(ctx, t, event, what)
	}
}

// begin starts the record of an act. It returns nil if the act is not recorded.
func (a *Audit) begin(err error) *zerolog.Event {
	if a == nil || err != nil && !a.refusals.AllowN(time.Now(), 1) { // everybody can fail to log in
		return nil
	}
	event := a.log.Log().Str("event", "act")
	if err != nil {
		return event.Str("result", "failed").Str("why", err.Error())
	}
	return event.Str("result", "done")
}

type actionKey struct{}

// WithAction returns a context whose commands are audited with a description, which must contain no values.
func WithAction(ctx context.Context, what string) context.Context {
	return context.WithValue(ctx, actionKey{}, what)
}

// refused records that a call was refused.
func (a *Audit) refused(ctx context.Context, t *table, refusal *logv1.Refusal) {
	if a == nil || !a.refusals.AllowN(time.Now(), 1) {
		return
	}
	a.write(ctx, t, a.log.Log().Str("event", "refused").Str("result", "refused"), refusal.GetDetail())
}

func (a *Audit) write(ctx context.Context, t *table, event *zerolog.Event, what string) {
	if c := callerOf(ctx); c != nil {
		if c.from != "" {
			event = event.Str("from", c.from)
		}
		if u, refusal := t.who(ctx); refusal == nil && u != theNode {
			event = event.Str("user", u.GetName())
		}
	}
	event.Str("what", what).Send()
}
