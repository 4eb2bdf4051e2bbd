package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/store"
)

// RestoreNamespace restores a backup of one namespace into an empty namespace, which it creates if
// needed. The namespace cannot be used until the restore is complete. Its revision follows package
// restored, at least bump above that of the backup, and the holds in the backup are released. After
// an error, the namespace is unchanged. If this node fails meanwhile, the namespace is reset after
// a minute, or when the restore is repeated.
func (b *Backups) RestoreNamespace(ctx context.Context, name string, bump int64, in io.Reader) (revision int64, err error) {
	defer func() { err = recovery.StagingError(ctx, err) }()
	if _, err := b.opts.Catalog.LatestTable(ctx); err != nil { // the upgrade may just have been finalized
		return 0, err
	}
	var memory int64
	s, err := recovery.Stage(ctx, b.opts.Recovery, recovery.Target{
		ClusterID: b.opts.Catalog.Identity().ClusterID,
		Admit: func(needs backup.Needs) error {
			memory = store.HotMemory(needs.HotRecords, needs.HotBytes)
			return cmp.Or(b.checkFormat(needs), size{memory: memory}.fit(b.opts.Status(), false))
		},
	}, &spaceReader{&b.opts, in})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()

	ns, err := b.opts.Tables.Namespace(ctx, name)
	created := false
	refusal, _ := errors.AsType[*api.RefusedError](err)
	if refusal != nil && refusal.Refusal.GetReason() == logv1.Reason_REASON_NAMESPACE_NOT_FOUND && !strings.Contains(name, "@") {
		var made *logv1.Namespace
		made, err = b.create(ctx, name, s.Settings())
		ns, created = api.Namespace{Name: name, ID: made.GetId(), Shard: made.GetShardId()}, err == nil
	}
	if err != nil {
		return 0, err
	}
	r := &restoration{opts: &b.opts, namespace: ns, attempt: rand.Uint64() | 1, left: size{memory, s.DiskBytes()}}
	if err = r.run(ctx, s, bump); err != nil {
		r.abandon(context.WithoutCancel(ctx), created && !r.usedByOthers(err))
		return 0, err
	}
	return r.head.GetRevision(), nil
}

// checkFormat rejects a backup that is newer than the active command format (promise S4).
func (b *Backups) checkFormat(needs backup.Needs) error {
	err := b.opts.Catalog.CheckFormat(needs.Format)
	if _, rejected := errors.AsType[*api.RefusedError](err); rejected {
		return api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND, "%s", needs.FormatProblem())
	}
	return err
}

// create creates a namespace with those of its saved settings that this cluster supports.
func (b *Backups) create(ctx context.Context, name string, saved api.NamespaceOptions) (*logv1.Namespace, error) {
	saved.OwnShard = saved.OwnShard && b.opts.Catalog.Placed()
	created, err := b.opts.Create(ctx, name, saved)
	if rejected, ok := errors.AsType[*api.RefusedError](err); ok && saved.OwnShard {
		err = api.Reject(rejected.Refusal.GetReason(), "%v; to restore into a shared shard, create the namespace first", err)
	}
	return created, err
}

// restoration writes a staged namespace into the cluster.
type restoration struct {
	opts      *Options
	namespace api.Namespace
	attempt   uint64
	part      uint64 // the next one
	before    int64  // the namespace's revision
	head      logv1.RestoredHead
	left      size // what the remaining parts add
}

func (r *restoration) run(ctx context.Context, s *recovery.Staged, bump int64) error {
	// The router takes the first revision from the catalog, which may lack a new namespace.
	if _, err := r.opts.Tables.Namespace(ctx, fmt.Sprintf("%s@%d", r.namespace.Name, r.namespace.ID)); err != nil {
		return err
	}
	// The first part has no records: it claims the namespace, or is rejected.
	if err := r.send(ctx, &logv1.RestoreNamespace{}); err != nil {
		return err
	}
	r.opts.refreshPeers(ctx, r.namespace.Shard)
	head, err := s.Revision(ctx)
	if err != nil {
		return err
	}
	next := max(restored.Revision(head, bump, s.Made(), time.Now()), r.before+1)
	if err := s.Refound(next-head, restored.Floor(next)); err != nil {
		return err
	}
	if head, err = s.Revision(ctx); err != nil {
		return err
	}
	s.Unload()
	if err := s.Records(ctx, func(records []*logv1.StoredRecord) error { return r.sendRecords(ctx, records) }); err != nil {
		return err
	}
	r.head.Revision, r.head.ClockMs = head, s.Clock()
	return r.send(ctx, &logv1.RestoreNamespace{Head: &r.head})
}

// sendRecords sends a part if all remaining ones fit. Other writers and restores use space meanwhile.
func (r *restoration) sendRecords(ctx context.Context, records []*logv1.StoredRecord) error {
	if err := r.opts.fitShard(r.namespace.Shard, r.left); err != nil {
		return err
	}
	for _, record := range records {
		bytes := int64(keys.HeaderLen - 1 + len(record.GetKey()) + len(record.GetValue()))
		r.left.disk -= bytes
		if keys.Where(keys.Table(record.GetKey()[0])) == keys.Hot {
			r.left.memory -= store.HotMemory(1, bytes)
		}
	}
	return r.send(ctx, &logv1.RestoreNamespace{Records: records})
}

// send makes a part of the restoration a log entry. Repeating a part is safe, which is what the
// request ID says.
func (r *restoration) send(ctx context.Context, part *logv1.RestoreNamespace) error {
	part.Attempt, part.Part = r.attempt, r.part
	result, err := r.opts.Router.Propose(ctx, r.namespace.Shard, &logv1.Command{
		NamespaceId: r.namespace.ID, RequestId: &logv1.RequestId{Client: "restore", Sequence: r.part + 1},
		Body: &logv1.Command_RestoreNamespace{RestoreNamespace: part},
	})
	if err == nil && result.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: result.GetRefusal()}
	}
	r.part++
	r.before = result.GetRevision()
	return err
}

// usedByOthers reports whether the namespace may have data of others after the restoration has failed: a
// client wrote first, another restore took over, or the last part may have opened the namespace to clients.
func (r *restoration) usedByOthers(failure error) bool {
	if rejected, ok := errors.AsType[*api.RefusedError](failure); ok {
		reason := rejected.Refusal.GetReason()
		return reason == logv1.Reason_REASON_NAMESPACE_NOT_EMPTY || reason == logv1.Reason_REASON_WRONG_STATE
	}
	return r.head.GetRevision() != 0 && errors.Is(failure, api.ErrOutcomeUnknown)
}

// abandon removes what was written, and the namespace if remove is set.
func (r *restoration) abandon(ctx context.Context, remove bool) {
	err := r.send(ctx, &logv1.RestoreNamespace{Abandon: true})
	if err == nil && remove {
		err = r.opts.Tables.DeleteNamespace(ctx, r.namespace.Name)
	}
	if err != nil {
		r.opts.Log.Warn().Err(err).Str("namespace", r.namespace.Name).Msg("cannot clean up after a failed namespace restore yet")
	}
}
