package system

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/format/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Namespace returns the namespace with a name, or with an address "name@id", which is
// never reused; "" is the default namespace. A name that this node does not know is
// looked up linearizably before it is rejected.
func (t *Tables) Namespace(ctx context.Context, name string) (api.Namespace, error) {
	if name == "" {
		name = api.DefaultNamespace
	}
	ns := t.catalog.Namespace(name)
	if ns == nil {
		if err := t.catchUp(ctx); err != nil {
			return api.Namespace{}, err
		}
		ns = t.catalog.Namespace(name)
	}
	if ns == nil && name == api.DefaultNamespace {
		if err := t.untilReady(ctx); err != nil {
			return api.Namespace{}, err
		}
		ns = t.catalog.Namespace(name)
	}
	if ns == nil {
		return api.Namespace{}, unknownNamespace(name)
	}
	return api.Namespace{Name: ns.GetName(), ID: ns.GetId(), Shard: ns.GetShardId()}, nil
}

// catchUp updates the catalog with all changes of namespaces that were acknowledged before the call.
func (t *Tables) catchUp(ctx context.Context) error {
	_, err := t.reader.Query(ctx, api.SystemShard, api.ReadOptions{}, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
	if err == nil && t.catalog.RefreshNamespaces(ctx) != nil {
		return api.ErrUnavailable
	}
	return err
}

func unknownNamespace(name string) error {
	if plain, id, addressed := strings.Cut(name, "@"); addressed {
		return api.Reject(logv1.Reason_REASON_NAMESPACE_NOT_FOUND,
			"there is no namespace %q with id %s any more; a namespace that has the name now is a different one", plain, id)
	}
	return api.Reject(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "there is no namespace %q", name)
}

// untilReady waits until the node is part of its cluster. In a new cluster, the default
// namespace exists from then on.
func (t *Tables) untilReady(ctx context.Context) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	select {
	case <-t.ready:
		return nil
	case <-t.stopping.Done():
		return api.ErrStopped
	case <-ctx.Done():
		return api.ErrUnavailable
	}
}

// ListNamespaces lists all namespaces by name, including those being deleted.
func (t *Tables) ListNamespaces(ctx context.Context) ([]*logv1.Namespace, error) {
	answer, err := t.reader.Query(ctx, api.SystemShard, api.ReadOptions{},
		&queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	if err != nil {
		return nil, err
	}
	return answer.GetListNamespaces().GetNamespaces(), nil
}

// CreateNamespace creates a namespace on the shared data shard with the fewest namespaces.
func (t *Tables) CreateNamespace(ctx context.Context, name string, opts api.NamespaceOptions) (*logv1.Namespace, error) {
	create := &logv1.CreateNamespace{Name: name, ShardIds: t.catalog.Identity().DataShards, Quota: opts.Quota()}
	if t.catalog.Placed() {
		create.ShardIds = nil // the table has them
	}
	result, err := t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_CreateNamespace{CreateNamespace: create}})
	if err != nil {
		return nil, err
	}
	return result.GetCreateNamespace().GetNamespace(), nil
}

// createDefault creates the default namespace. With placement, it was dropped with a lost shard. Then
// its revisions continue as after a restore, so that no fencing token repeats (promise R2).
func (t *Tables) createDefault(ctx context.Context) error {
	create := &logv1.CreateNamespace{Name: api.DefaultNamespace, ShardIds: t.catalog.Identity().DataShards}
	if table := t.catalog.Table(); table.Stored() && len(table.Rows()) > 0 {
		usable := slices.DeleteFunc(slices.Clone(table.Rows()), func(s *logv1.Shard) bool {
			return s.GetOwner() != 0 || s.GetState() != logv1.Shard_STATE_ACTIVE
		})
		if len(usable) == 0 {
			return api.ErrNoShard
		}
		create.ShardIds = []uint64{usable[rand.N(len(usable))].GetId()} // another one may be lost, too
		floor, skip := restored.Jump(time.Now(), time.Now())
		result, err := t.router.Propose(ctx, create.GetShardIds()[0], &logv1.Command{
			NamespaceId: api.DefaultNamespaceID, Rights: math.MaxUint64, Body: &logv1.Command_Refound{Refound: &logv1.Refound{Skip: skip, Floor: floor, KeepHistory: true}},
		})
		if err != nil || result.GetRefusal() != nil {
			return fmt.Errorf("cannot prepare the default namespace: %s: %w", result.GetRefusal().GetDetail(), cmp.Or(err, api.ErrUnavailable))
		}
	}
	_, err := t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_CreateNamespace{CreateNamespace: create}})
	return err
}

// ProtectNamespace sets whether the deletion of a namespace is rejected.
func (t *Tables) ProtectNamespace(ctx context.Context, name string, protected bool) (*logv1.Namespace, error) {
	protect := &logv1.ProtectNamespace{Name: name, Protected: protected}
	result, err := t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_ProtectNamespace{ProtectNamespace: protect}})
	return result.GetProtectNamespace().GetNamespace(), err
}

// DeleteNamespace deletes a namespace and everything in it. It returns when the name
// can be reused. If ctx ends first, it returns ErrUnavailable, and the deletion
// continues in the background.
func (t *Tables) DeleteNamespace(ctx context.Context, name string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	result, err := t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_DeleteNamespace{
		DeleteNamespace: &logv1.DeleteNamespace{Name: name},
	}})
	if err != nil {
		return err
	}
	id := result.GetDeleteNamespace().GetNamespace().GetId()
	if err := t.catalog.LoadAt(ctx, result.GetIndex()); err != nil {
		return api.ErrUnavailable
	}
	for {
		changed := t.catalog.Changed()
		if t.catalog.NamespaceByID(id) == nil {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return api.ErrUnavailable
		}
	}
}

// dropTimeout limits one attempt to drop the data of a namespace in a placed shard.
const dropTimeout = 3 * time.Second

// finishDeletion drops a namespace's data and then its record. Both steps are
// idempotent, so it can be interrupted anywhere.
func (t *Tables) finishDeletion(ctx context.Context, ns *logv1.Namespace) error {
	dropping, cancel := context.WithCancel(ctx)
	if t.catalog.Placed() { // a shard without a quorum must not delay other changes
		dropping, cancel = context.WithTimeout(ctx, dropTimeout)
	}
	defer cancel()
	dropped, err := t.router.Propose(dropping, ns.GetShardId(), &logv1.Command{
		NamespaceId: ns.GetId(),
		Body:        &logv1.Command_DropNamespace{DropNamespace: &logv1.DropNamespace{}},
	})
	if err != nil && !ns.GetOwnShard() { // an own shard is deleted with the record
		return err
	}
	_, err = t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_DeleteNamespace{
		DeleteNamespace: &logv1.DeleteNamespace{Name: ns.GetName(), Finished: true, LastRevision: dropped.GetRevision()},
	}})
	return err
}

// SetQuota changes the limits of a namespace that are not nil.
func (t *Tables) SetQuota(ctx context.Context, name string, maxBytes, maxWrites *int64) (*logv1.Namespace, error) {
	set := &logv1.SetQuota{Name: name, MaxBytes: maxBytes, MaxWrites: maxWrites}
	result, err := t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_SetQuota{SetQuota: set}})
	if err != nil {
		return nil, err
	}
	return result.GetSetQuota().GetNamespace(), t.catchUp(ctx) // so that a raised size quota admits the caller's next write
}
