package router

import (
	"context"
	"math"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// The pause before a retry, which doubles each time. A change of leader ends and resets it.
const (
	minRetryPause = 5 * time.Millisecond
	maxRetryPause = 200 * time.Millisecond
)

// Propose applies a command and returns its result; a rejection by the state machine is a result.
// The command is forwarded to the shard's leader if another node leads. It is retried
// until ctx is done if that is safe: if it was certainly not applied, or if it has a
// request ID, so that applying it again returns the first result (promise D5). Polls and plain renewals need none.
func (r *Router) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	var only api.Outcome
	r.ProposeAll(ctx, shard, []*logv1.Command{cmd}, func(decided []api.Outcome) { only = decided[0] })
	return only.Result, only.Err
}

// ProposeAll proposes many commands as Propose does, at hardly more than the cost of
// one. It calls decided in this goroutine as commands are decided, once for those of
// one log entry, and returns when all are. The slice is only valid during the call.
// A namespace's commands in one log entry keep their order; others may be reordered.
func (r *Router) ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome)) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	r.proposals.Pending.Add(int64(len(cmds)))
	all := round{router: r, shard: shard, decided: decided}
	size := 0
	for _, cmd := range cmds {
		if id := cmd.GetNamespaceId(); id > api.DefaultNamespaceID {
			cmd.FirstRevision = r.catalog.NamespaceByID(id).GetFirstRevision()
		}
		r.keepHistory(cmd)
		r.dropHints(cmd)
		r.gate.FitFormat(cmd)
		r.fitPause(cmd)
		size += cmd.SizeVT()
	}
	encoded := make([]byte, size)
	all.open = make([]submission, 0, len(cmds))
	for i, cmd := range cmds {
		n, err := cmd.MarshalToVT(encoded)
		command := encoded[:n:n]
		encoded = encoded[n:]
		switch {
		case err == nil && n > leader.MaxCommandBytes:
			err = api.ErrTooLarge
		case err == nil:
			err = r.catalog.CheckFormat(entry.MarksOf(command).Format)
		}
		if err != nil {
			all.over = append(all.over, api.Outcome{Index: i, Err: err})
			continue
		}
		urgency := entry.UrgencyOf(command)
		all.awaited = all.awaited || urgency != entry.Routine
		repeatable := cmd.GetRequestId() != nil || urgency != entry.Urgent // the others are polls and plain renewals
		all.open = append(all.open, submission{index: i, command: command, repeatable: repeatable})
	}
	all.deliver()
	began := time.Now()
	all.run(ctx)
	if all.awaited { // routine commands wait on purpose
		r.proposals.Latency.Observe(time.Since(began))
	}
}

// keepHistory exempts the namespace that a command creates from the default retention, if this node has none.
func (r *Router) keepHistory(cmd *logv1.Command) {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_CreateNamespace:
		body.CreateNamespace.KeepHistory = r.KeepHistory
	case *logv1.Command_AddShard:
		body.AddShard.KeepHistory = r.KeepHistory
	}
}

// hintFormat is the first command format with the error of a health check, and with routine renewals.
const hintFormat = 18

// dropHints removes those fields while some node does not know them, because their commands also work without.
func (r *Router) dropHints(cmd *logv1.Command) {
	if update := cmd.GetUpdateInstance(); update.GetCheckError() != "" && r.catalog.Format() < hintFormat {
		update.CheckError = ""
	}
	if renewal := cmd.GetRenewLease(); renewal.GetRoutine() && r.catalog.Format() < hintFormat {
		renewal.Routine = false
	}
}

// ProposeSystem proposes a command to the system shard and returns a rejection as an
// error.
func (r *Router) ProposeSystem(ctx context.Context, cmd *logv1.Command) (*logv1.Result, error) {
	r.stamp(ctx, cmd)
	result, err := r.Propose(ctx, api.SystemShard, cmd)
	if err == nil && result.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: result.GetRefusal()}
	}
	return result, err
}

type stampKey struct{}

// Stamped returns a context whose changes to the system shard were authorized at a permission
// revision. Without it, they are the cluster's own.
func Stamped(ctx context.Context, revision uint64) context.Context {
	return context.WithValue(ctx, stampKey{}, revision)
}

// stamp stamps a command for the system shard, if auth is enabled.
func (r *Router) stamp(ctx context.Context, cmd *logv1.Command) {
	if revision, ok := ctx.Value(stampKey{}).(uint64); ok {
		cmd.Rights = revision
	} else if cmd.GetRights() == 0 && r.reader.Floor(api.SystemShard) > 0 {
		cmd.Rights = math.MaxUint64
	}
}
