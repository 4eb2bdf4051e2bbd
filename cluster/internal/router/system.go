package router

import (
	"context"
	"math"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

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
