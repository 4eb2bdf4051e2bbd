package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// maxRejectedPause limits the backoff after rejections, which also delays the other timers or
// schedules of the shard.
const maxRejectedPause = time.Second

// encodeCommand encodes one of the leader's own commands, with the cluster's authority. The
// commands of clients arrive encoded, so this is the package's only encoder. It panics on an
// error, which a valid message never causes.
func (l *Leader) encodeCommand(command *logv1.Command) []byte {
	data, err := entry.Internal(command, l.config.Floor()).MarshalVT()
	if err != nil {
		panic(fmt.Sprintf("leader: cannot encode a command: %v", err))
	}
	return data
}

// duty is a loop in which the leader proposes its own commands during one term.
type duty struct {
	leader  *Leader
	name    string
	moved   <-chan struct{} // closed when the term ends
	backoff time.Duration   // 0 unless the last proposal was rejected
}

// propose proposes commands and returns the results of those that took effect. It logs
// rejections, and backs off before it returns if no command took effect.
func (d *duty) propose(ctx context.Context, commands []*logv1.Command) (applied []*logv1.Result) {
	encoded := make([][]byte, len(commands))
	for i, command := range commands {
		encoded[i] = d.leader.encodeCommand(command)
	}
	pending, err := d.leader.Submit(nil, encoded, nil)
	if err != nil {
		return nil // the queue is full, or the term has ended
	}
	var rejected []*logv1.Refusal
	for _, p := range pending {
		select {
		case <-p.Done():
		case <-d.moved:
			return applied
		case <-ctx.Done():
			return applied
		}
		if result, err := p.Outcome(); result.GetRefusal() != nil {
			rejected = append(rejected, result.GetRefusal())
		} else if err == nil {
			applied = append(applied, result)
		}
	}
	if len(rejected) == 0 {
		d.backoff = 0
		return applied
	}
	log := d.leader.config.Log.Warn
	if d.backoff == 0 {
		log = d.leader.config.Log.Info // expected once if a client has just changed a schedule
	}
	d.backoff = min(max(2*d.backoff, proposePause), maxRejectedPause)
	log().Str("duty", d.name).Int("count", len(rejected)).Stringer("reason", rejected[0].GetReason()).
		Str("detail", rejected[0].GetDetail()).Msg("the leader's own command was rejected")
	if len(applied) == 0 {
		pause.Unless(ctx, d.moved, d.backoff)
	}
	return applied
}
