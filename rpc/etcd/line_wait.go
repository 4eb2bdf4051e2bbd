package etcd

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// errPlaceLost means that the key of a place is gone: its lease ended, or somebody deleted
// it.
var errPlaceLost = errors.New("etcd: the waiter's key was deleted")

// renewEvery is how often the lease of a waiting call is renewed.
const renewEvery = sessionTTL * time.Second / 3

// wait waits until no key is before this one, and returns a revision at which that was
// so. It watches only the previous key, so that a deletion wakes one waiter, and its own.
func (p *place) wait(ctx context.Context) (revision int64, err error) {
	defer func() {
		if err == nil && p.written != 0 {
			p.safe.add(p.where.ID, p.key, p.written)
		}
	}()
	if p.first {
		return p.seen, ctx.Err()
	}
	waiting, cancel := context.WithCancelCause(ctx)
	defer context.AfterFunc(p.leaders.Lost(p.where.Shard), func() { cancel(rpctypes.ErrGRPCUnhealthy) })()
	var beside sync.WaitGroup
	beside.Go(func() {
		if p.untilDeleted(waiting, p.key, p.created, p.seen) == nil {
			cancel(errPlaceLost)
		}
	})
	beside.Go(func() { cancel(p.config.Rights.Lost(waiting, p.taking)) })
	if p.granted {
		beside.Go(func() { p.renew(waiting) })
	}
	err = p.untilFirst(waiting)
	if cause := context.Cause(waiting); cause != nil && ctx.Err() == nil {
		err = cause
	}
	cancel(nil)
	beside.Wait()
	if err != nil {
		return 0, err
	}
	return p.stillThere(ctx)
}

// untilFirst waits until each key before this one is deleted.
func (p *place) untilFirst(ctx context.Context) error {
	read := api.ReadOptions{Serializable: true, MinIndex: p.index}
	for {
		answer, err := p.read(ctx, read, &logv1.Range{
			Key: []byte(p.prefix), RangeEnd: lineEnd(p.prefix), Limit: 1, Uncounted: true, KeysOnly: true,
			MaxCreateRevision: p.created - 1,
			SortTarget:        logv1.SortTarget_SORT_TARGET_CREATE_REVISION, SortOrder: logv1.SortOrder_SORT_ORDER_DESCEND,
		})
		if err != nil {
			return err
		}
		kvs := answer.GetRange().GetKvs()
		if len(kvs) == 0 {
			return nil
		}
		err = p.untilDeleted(ctx, string(kvs[0].GetKey()), kvs[0].GetCreateRevision(), answer.GetRevision())
		if err != nil {
			return err
		}
	}
}

// untilDeleted waits until a key that existed at a revision is deleted.
func (p *place) untilDeleted(ctx context.Context, key string, created, at int64) error {
	for {
		err := p.nextDelete(ctx, key, at)
		if _, forgotten := errors.AsType[*feed.CompactedError](err); !forgotten {
			return err
		}
		// The changes after that revision are compacted.
		answer, err := p.read(ctx, api.ReadOptions{Serializable: true, MinIndex: p.index}, &logv1.Range{Key: []byte(key), KeysOnly: true})
		if err != nil {
			return err
		}
		if kvs := answer.GetRange().GetKvs(); len(kvs) == 0 || kvs[0].GetCreateRevision() != created {
			return nil
		}
		at = answer.GetRevision()
	}
}

// nextDelete waits until a key is deleted after a revision.
func (p *place) nextDelete(ctx context.Context, key string, at int64) error {
	watcher, err := p.cluster.Watch(ctx, p.where.Shard, feed.WatchRequest{
		Namespace: p.where.ID, Key: []byte(key), StartRevision: at + 1, NoPut: true,
	})
	if err != nil {
		return err
	}
	defer watcher.Close()
	_, err = watcher.Next(ctx)
	return err
}

// renew keeps the call's lease alive.
func (p *place) renew(ctx context.Context) {
	ticker := time.NewTicker(renewEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.renewOnce(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// renewOnce renews the lease. If that fails, the key is eventually deleted, which wait
// notices.
func (p *place) renewOnce(ctx context.Context) {
	_, _ = p.cluster.Propose(ctx, p.where.Shard, &logv1.Command{
		NamespaceId: p.where.ID,
		Body:        &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: p.lease}},
	})
}

// stillThere confirms with the leader that the key exists: this node may have learned late
// that it is the first.
func (p *place) stillThere(ctx context.Context) (revision int64, err error) {
	if p.granted {
		p.renewOnce(ctx) // the caller has all of it before it
	}
	answer, err := p.readKey(ctx)
	if err != nil {
		return 0, err
	}
	if answer.GetRange().GetKvs()[0].GetModRevision() != p.written {
		return p.reclaim(ctx)
	}
	return answer.GetRevision(), nil
}

// readKey reads the place's key linearizably, or returns errPlaceLost.
func (p *place) readKey(ctx context.Context) (*queryv1.Answer, error) {
	answer, err := p.read(ctx, api.ReadOptions{}, &logv1.Range{Key: []byte(p.key), KeysOnly: true})
	if err != nil {
		return nil, err
	}
	if kvs := answer.GetRange().GetKvs(); len(kvs) == 0 || kvs[0].GetCreateRevision() != p.created {
		return nil, errPlaceLost
	}
	return answer, nil
}

// read reads keys of the line's namespace.
func (p *place) read(ctx context.Context, options api.ReadOptions, q *logv1.Range) (*queryv1.Answer, error) {
	answer, err := p.cluster.Query(ctx, p.where.Shard, options, &queryv1.Query{
		NamespaceId: p.where.ID, Body: &queryv1.Query_Range{Range: q},
	})
	return answer, p.answered(ctx, answer, err)
}
