package replica

import (
	"context"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/cluster/internal/raft/raftdb"
)

// hostTransports creates the host's transport, on which no commit index leaves the node before its
// entry is durable.
type hostTransports struct {
	config.TransportFactory
	host *Host
}

// Create implements config.TransportFactory.
func (f hostTransports) Create(c config.NodeHostConfig, onBatch raftio.MessageHandler, onChunk raftio.ChunkHandler) raftio.ITransport {
	f.host.onBatch = onBatch
	receive := func(batch pb.MessageBatch) {
		f.host.limitBacklogs(&batch, int64(c.MaxReceiveQueueSize))
		if f.host.intake.admit(&batch) {
			onBatch(batch)
		}
	}
	return durableTransport{f.TransportFactory.Create(c, receive, onChunk), &f.host.durable}
}

// durableTransport delays messages until the log is durable. Snapshots need no delay: they contain
// applied entries, and Dragonboat applies only saved ones.
type durableTransport struct {
	raftio.ITransport
	durable *raftdb.Durable
}

// GetConnection implements raftio.ITransport. Dragonboat cancels ctx when it closes.
func (t durableTransport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	conn, err := t.ITransport.GetConnection(ctx, target)
	if err != nil {
		return nil, err
	}
	return durableConn{conn, ctx, t.durable}, nil
}

type durableConn struct {
	raftio.IConnection
	open    context.Context
	durable *raftdb.Durable
}

// SendMessageBatch implements raftio.IConnection. It blocks only the goroutine of this connection.
func (c durableConn) SendMessageBatch(batch pb.MessageBatch) error {
	kept := 0
	for i := range batch.Requests {
		send, err := c.durable.Await(c.open, &batch.Requests[i])
		if err != nil {
			return err
		}
		if send {
			batch.Requests[kept] = batch.Requests[i]
			kept++
		}
	}
	batch.Requests = batch.Requests[:kept]
	return c.IConnection.SendMessageBatch(batch)
}

// inject delivers messages to the replica, in order, as if it had sent them to itself.
func (r *Replica) inject(messages ...pb.Message) error {
	for i := range messages {
		messages[i].ShardID, messages[i].From, messages[i].To = r.shard, r.id, r.id
	}
	return r.host.raft.do(func(*dragonboat.NodeHost) error { // which keeps the handler usable
		r.host.onBatch(pb.MessageBatch{
			DeploymentId: r.host.opts.Identity.ClusterID, BinVer: raftio.TransportBinVersion, Requests: messages,
		})
		return nil
	})
}

// updateSaved passes an update that the log store has handled to its replica.
func (h *Host) updateSaved(update *pb.Update) {
	r, ok := h.Replica(update.ShardID)
	if !ok || r.id != update.ReplicaID {
		return
	}
	if err := r.machine.mark.record(update); err != nil {
		writeFailed(err)
	}
	if update.Commit > 0 {
		r.committed.Store(update.Commit)
	}
	r.heartbeats.observe(update.Messages)
}
