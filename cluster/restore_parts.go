package cluster

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// restoredPartBytes is from which size on records are a log entry of their own. One more record
// fits in.
const restoredPartBytes = 1 << 20

// floorFormat is the command format that brought Refound.floor.
const floorFormat = 8

// RestoreNamespace restores a backup of one namespace into a namespace in which nothing is. It
// creates that if there is none. Nobody can use the namespace before it is complete. Its revision
// follows package restored, at least bump above that of the backup, and whoever held something in the backup does not
// hold it any more. After an error, the namespace is as it was; if this node dies meanwhile, it is
// a minute later, or once the restoration is repeated.
func (c *Cluster) RestoreNamespace(ctx context.Context, name string, bump int64, in io.Reader) (revision int64, err error) {
	s, err := c.stage(ctx, in)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.close()) }()

	ns, err := c.Namespace(ctx, name)
	created := false
	refusal, _ := errors.AsType[*RefusedError](err)
	if refusal != nil && refusal.Refusal.GetReason() == logv1.Reason_REASON_NAMESPACE_NOT_FOUND && !strings.Contains(name, "@") {
		var made *logv1.Namespace
		made, err = c.CreateNamespace(ctx, name)
		ns, created = Namespace{Name: name, ID: made.GetId(), Shard: made.GetShardId()}, err == nil
	}
	if err != nil {
		return 0, err
	}
	r := &restoration{cluster: c, namespace: ns, attempt: rand.Uint64() | 1}
	if err = r.run(ctx, s, bump); err != nil {
		r.abandon(context.WithoutCancel(ctx), created)
		return 0, err
	}
	return s.head.GetRevision(), nil
}

// restoration writes a staged namespace into the cluster.
type restoration struct {
	cluster   *Cluster
	namespace Namespace
	attempt   uint64
	part      uint64 // the next one
	before    int64  // the namespace's revision
}

func (r *restoration) run(ctx context.Context, s *staged, bump int64) error {
	// The first part has no records: it claims the namespace, or is refused.
	if err := r.send(ctx, &logv1.RestoreNamespace{}); err != nil {
		return err
	}
	head, err := s.revision(ctx)
	if err != nil {
		return err
	}
	next := max(restored.Revision(head, bump, s.made, time.Now()), r.before+1)
	floor := restored.Floor(next)
	if r.cluster.commonFormat() < floorFormat { // an older node would not follow it
		floor = 0
	}
	if err := s.refound(next-head, floor); err != nil {
		return err
	}
	err = s.records(ctx, func(records []*logv1.StoredRecord) error {
		return r.send(ctx, &logv1.RestoreNamespace{Records: records})
	})
	if err != nil {
		return err
	}
	if s.head.Revision, err = s.revision(ctx); err != nil {
		return err
	}
	s.head.ClockMs = s.log.machine.Clock()
	return r.send(ctx, &logv1.RestoreNamespace{Head: &s.head})
}

// send makes a part of the restoration a log entry. Repeating a part is safe, which is what the
// request ID says.
func (r *restoration) send(ctx context.Context, part *logv1.RestoreNamespace) error {
	part.Attempt, part.Part = r.attempt, r.part
	result, err := r.cluster.Propose(ctx, r.namespace.Shard, &logv1.Command{
		NamespaceId: r.namespace.ID, RequestId: &logv1.RequestId{Client: "restore", Sequence: r.part + 1},
		Body: &logv1.Command_RestoreNamespace{RestoreNamespace: part},
	})
	if err == nil && result.GetRefusal() != nil {
		err = &RefusedError{Refusal: result.GetRefusal()}
	}
	r.part++
	r.before = result.GetRevision()
	return err
}

// abandon removes what was written, and the namespace if it was created for this.
func (r *restoration) abandon(ctx context.Context, created bool) {
	err := r.send(ctx, &logv1.RestoreNamespace{Abandon: true})
	if err == nil && created {
		err = r.cluster.DeleteNamespace(ctx, r.namespace.Name)
	}
	if err != nil {
		r.cluster.log.Warn().Err(err).Str("namespace", r.namespace.Name).Msg("a restoration that failed is not cleared away yet")
	}
}

// revision returns the revision of the staged namespace.
func (s *staged) revision(ctx context.Context) (int64, error) {
	answer, err := s.log.machine.Query(ctx, &queryv1.Query{NamespaceId: s.id, Body: &queryv1.Query_GetStatus{GetStatus: &queryv1.GetStatus{}}})
	return answer.GetRevision(), err
}

func (c *Cluster) scratchDir() string { return filepath.Join(c.cfg.Dir, "scratch") }
