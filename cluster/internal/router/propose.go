package router

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// The pause before a retry, which doubles each time. A change of leader ends and resets it.
const (
	minRetryPause = 5 * time.Millisecond
	maxRetryPause = 200 * time.Millisecond
)

// Propose applies a command and returns its result; a rejection by the state machine is a result.
// The command is forwarded to the shard's leader if another node leads. It is retried
// until ctx is done if that is safe: if it was certainly not applied, or if it has a
// request ID, so that applying it again returns the first result (promise D5).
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
			command, err = r.downgrade(cmd, command)
		}
		if err != nil {
			all.over = append(all.over, api.Outcome{Index: i, Err: err})
			continue
		}
		all.open = append(all.open, submission{index: i, command: command, repeatable: cmd.GetRequestId() != nil})
	}
	all.deliver()
	began := time.Now()
	all.run(ctx)
	r.proposals.Latency.Observe(time.Since(began))
}
