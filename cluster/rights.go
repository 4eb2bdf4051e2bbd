package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Who may do what is decided above this package, by the table that Rights returns. The
// cluster sees to the order: each command is stamped with the revision of the table by which
// it was let in, and when a right is taken away, each shard gets a floor below which it
// refuses stamps (promise A2).

// ErrUnfinished means that a change of rights is on record, but some shards have not heard
// of it. The leader of the system shard will tell them.
var ErrUnfinished = errors.New("the change is on record, but does not count everywhere yet")

// Rights returns users, roles and permissions from this node's replica of the system shard.
// If they are still the known ones, the answer says only that.
func (c *Cluster) Rights(ctx context.Context, read ReadOptions, known *queryv1.GetRights) (*queryv1.Rights, error) {
	answer, err := c.Query(ctx, systemShard, read, &queryv1.Query{Body: &queryv1.Query_GetRights{GetRights: known}})
	if err != nil {
		return nil, err
	}
	return answer.GetGetRights(), nil
}

// ChangeRights proposes a command about users, roles or permissions. If it takes something
// away, ChangeRights returns once no shard commits anything on the strength of that.
func (c *Cluster) ChangeRights(ctx context.Context, cmd *logv1.Command) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	result, err := c.proposeSystem(ctx, cmd)
	if err != nil {
		return err
	}
	if err := c.shards[systemShard].machine.WaitApplied(ctx, result.GetIndex()); err != nil {
		return ErrUnfinished
	}
	return c.RaiseFloors(ctx)
}

// Floor returns the revision of the rights below which this node's replica of a shard
// refuses commands, 0 if users are off.
func (c *Cluster) Floor(shard uint64) uint64 {
	if s := c.shards[shard]; s != nil {
		return s.machine.Floor()
	}
	return 0
}

// RaiseFloors tells all data shards from which rights on they take commands, as far as this
// node does not know that they heard it.
func (c *Cluster) RaiseFloors(ctx context.Context) error {
	rights, err := c.Rights(ctx, ReadOptions{Serializable: true}, &queryv1.GetRights{Brief: true})
	if err != nil {
		return ErrUnfinished
	}
	floor := &logv1.RaiseFloor{Revision: rights.GetFloor(), Off: !rights.GetEnabled()}
	type outcome struct {
		shard uint64
		err   error
	}
	outcomes, asked := make(chan outcome), 0
	for id, s := range c.shards {
		heard := s.machine.FloorRevision()
		if id == systemShard || heard > floor.GetRevision() || heard == floor.GetRevision() && (floor.GetOff() || s.machine.Floor() != 0) {
			continue
		}
		asked++
		go func() {
			_, err := c.Propose(ctx, id, &logv1.Command{Body: &logv1.Command_RaiseFloor{RaiseFloor: floor}})
			outcomes <- outcome{id, err}
		}()
	}
	var deaf []string
	for range asked {
		if o := <-outcomes; o.err != nil {
			deaf = append(deaf, fmt.Sprint(o.shard))
		}
	}
	if len(deaf) > 0 {
		slices.Sort(deaf)
		return fmt.Errorf("%w: shard %s has no leader", ErrUnfinished, strings.Join(deaf, ", "))
	}
	return nil
}

// CommandFormat returns the newest command format that all nodes know.
func (c *Cluster) CommandFormat() uint32 { return c.commonFormat() }

type stampKey struct{}

// Stamped returns a context whose calls change the system shard on the strength of a
// revision of the rights. Without it, the cluster itself makes them.
func Stamped(ctx context.Context, revision uint64) context.Context {
	return context.WithValue(ctx, stampKey{}, revision)
}

// stamp stamps a command for the system shard, if there are users.
func (c *Cluster) stamp(ctx context.Context, cmd *logv1.Command) {
	if revision, ok := ctx.Value(stampKey{}).(uint64); ok {
		cmd.Rights = revision
	} else if cmd.GetRights() == 0 && c.Floor(systemShard) > 0 {
		cmd.Rights = math.MaxUint64
	}
}
