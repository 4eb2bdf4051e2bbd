package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/grpc"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Observe sends the current leader, then each new leader and each value that a leader
// proclaims, but nothing while nobody leads. It ends with the stream, when the server
// drains, and when this node has known no Raft leader for long.
func (s electionServer) Observe(req *v3electionpb.LeaderRequest, stream grpc.ServerStreamingServer[v3electionpb.LeaderResponse]) error {
	ctx, where, done, err := s.streaming(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	o := observer{Server: s.Server, where: where, prefix: linePrefix(req.GetName()), send: stream.Send}
	err = o.run(ctx)
	if broken, ok := errors.AsType[brokenStream](err); ok {
		return broken.error
	}
	return s.explain(ctx, err)
}

// observer follows the first key of a line.
type observer struct {
	*Server
	where  api.Namespace
	prefix string
	send   func(*v3electionpb.LeaderResponse) error
	// told is the mod revision of the last response.
	told int64
}

// run observes until ctx is done or an error occurs.
func (o *observer) run(ctx context.Context) error {
	read := api.ReadOptions{}
	for {
		answer, err := o.cluster.Query(ctx, o.where.Shard, read, &queryv1.Query{
			NamespaceId: o.where.ID, Body: &queryv1.Query_Range{Range: firstInLine(o.prefix)},
		})
		if err := o.answered(ctx, answer, err); err != nil {
			return err
		}
		read.Serializable = true // what wakes it up later, this node has applied
		if kvs := answer.GetRange().GetKvs(); len(kvs) > 0 {
			err = o.follow(ctx, kvs[0], answer.GetRevision())
		} else {
			err = o.await(ctx, answer.GetRevision())
		}
		if _, forgotten := errors.AsType[*feed.CompactedError](err); err != nil && !forgotten {
			return err
		}
	}
}

// await waits for the first key in the line after a revision at which there was none.
func (o *observer) await(ctx context.Context, at int64) error {
	watcher, err := o.cluster.Watch(ctx, o.where.Shard, feed.WatchRequest{
		Namespace: o.where.ID, Key: []byte(o.prefix), RangeEnd: lineEnd(o.prefix), StartRevision: at + 1, NoDelete: true,
	})
	if err != nil {
		return err
	}
	batch, err := watcher.Next(ctx)
	watcher.Close()
	if err != nil {
		return err
	}
	leader := batch.Events[0].GetKv()
	return o.follow(ctx, leader, leader.GetModRevision())
}

// follow sends a leader as of a revision, then what it proclaims, until its key is
// deleted.
func (o *observer) follow(ctx context.Context, leader *logv1.KeyValue, at int64) error {
	if err := o.tell(leader, at); err != nil {
		return err
	}
	watcher, err := o.cluster.Watch(ctx, o.where.Shard, feed.WatchRequest{
		Namespace: o.where.ID, Key: leader.GetKey(), StartRevision: at + 1,
	})
	if err != nil {
		return err
	}
	defer watcher.Close()
	for {
		batch, err := watcher.Next(ctx)
		if err != nil {
			return err
		}
		for _, event := range batch.Events {
			if event.GetType() == queryv1.KVEvent_TYPE_DELETE {
				return nil
			}
			if err := o.tell(event.GetKv(), batch.Revision); err != nil {
				return err
			}
		}
	}
}

// tell sends a leader, unless that was the last response.
func (o *observer) tell(leader *logv1.KeyValue, at int64) error {
	if leader.GetModRevision() == o.told {
		return nil
	}
	o.told = leader.GetModRevision()
	if err := o.send(&v3electionpb.LeaderResponse{Header: o.header(o.where.Shard, at), Kv: keyValue(leader)}); err != nil {
		return brokenStream{err}
	}
	return nil
}
