package system

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Package rights authorizes calls, using the table that Rights returns. The cluster guarantees the
// order: each command is stamped with the revision of the table that authorized it, and when a
// permission is revoked, each shard gets a floor below which it rejects stamps (promise A2).

// Rights returns users, roles and permissions from this node's replica of the system shard.
// If they are still the known ones, the result reports only that.
func (t *Tables) Rights(ctx context.Context, read api.ReadOptions, known *queryv1.GetRights) (*queryv1.Rights, error) {
	answer, err := t.reader.Query(ctx, api.SystemShard, read, &queryv1.Query{Body: &queryv1.Query_GetRights{GetRights: known}})
	if err != nil {
		return nil, err
	}
	return answer.GetGetRights(), nil
}

// ChangeRights proposes a command about users, roles or permissions. If it revokes a
// permission, ChangeRights returns once no shard commits a command that relies on it.
func (t *Tables) ChangeRights(ctx context.Context, cmd *logv1.Command) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	result, err := t.router.ProposeSystem(ctx, cmd)
	if err != nil {
		return err
	}
	if err := t.replicas.System().State().WaitApplied(ctx, result.GetIndex()); err != nil {
		return api.ErrUnfinished
	}
	return t.RaiseFloors(ctx)
}

// RaiseFloors sends the oldest acceptable permission revision to each data shard that, as far as
// this node knows, does not have it yet.
func (t *Tables) RaiseFloors(ctx context.Context) error {
	rights, err := t.Rights(ctx, api.ReadOptions{Serializable: true}, &queryv1.GetRights{Brief: true})
	if err != nil {
		return api.ErrUnfinished
	}
	// Read after the floor: a shard that becomes active later has received it.
	placed, err := t.reader.Query(ctx, api.SystemShard, api.ReadOptions{Serializable: true},
		&queryv1.Query{Body: &queryv1.Query_GetPlacement{GetPlacement: &queryv1.GetPlacement{}}})
	if err != nil {
		return api.ErrUnfinished
	}
	shards := t.catalog.Identity().Shards()[1:]
	if placed.GetGetPlacement().GetPlacement() != nil {
		shards = catalog.Active(placed.GetGetPlacement().GetShards())
	}
	floor := &logv1.RaiseFloor{Revision: rights.GetFloor(), Off: !rights.GetEnabled()}
	type outcome struct {
		shard uint64
		err   error
	}
	outcomes, asked := make(chan outcome), 0
	for _, id := range shards {
		heard, known := t.reader.Position(id)
		if heard.Floor > floor.GetRevision() || heard.Floor == floor.GetRevision() && (floor.GetOff() || known && !heard.AuthDisabled) {
			continue
		}
		asked++
		go func() {
			_, err := t.router.Propose(ctx, id, &logv1.Command{Body: &logv1.Command_RaiseFloor{RaiseFloor: floor}})
			if err == nil {
				t.reader.NoteFloor(ctx, id, floor)
			} else if t.catalog.Table().Deleted(id) {
				err = nil
			}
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
		return fmt.Errorf("%w: shard %s has no leader", api.ErrUnfinished, strings.Join(deaf, ", "))
	}
	return nil
}
