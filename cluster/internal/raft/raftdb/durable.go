package raftdb

import (
	"context"
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Durable tracks how much of each replica's log is on disk, so that messages can wait for it.
//
// Dragonboat sends Replicate messages before it saves the update that produced them. A sole voter
// commits an entry when it appends it, so those messages would commit an entry on a learner that the
// voter can still lose. With more voters, an entry is durable before its commit, and nothing waits.
//
// The zero value is ready. It is safe for concurrent use.
type Durable struct {
	mu   sync.Mutex // protects what follows
	logs map[raftio.NodeInfo]durableLog
	// changed is closed at the next change of logs. It is nil while nothing waits.
	changed chan struct{}
}

// durableLog has a replica's durable term, and an index up to which its entries are durable.
type durableLog struct{ term, index uint64 }

// Await waits until the sender of a message has saved the term and the committed entries that the
// message announces. It reports false, and the message must be dropped, if the store has no updates
// of the sender: the replica was deleted, or its first update is still being saved.
func (d *Durable) Await(ctx context.Context, m *pb.Message) (send bool, err error) {
	var commit uint64
	switch m.Type {
	case pb.Replicate, pb.Heartbeat:
		commit = m.Commit
	case pb.ReadIndexResp:
		commit = m.LogIndex
	default:
		return true, nil
	}
	for {
		d.mu.Lock()
		log, known := d.logs[raftio.GetNodeInfo(m.ShardID, m.From)]
		// A sole voter can win an election and append in one update. Had it not saved the term, it could
		// use the same term and index for another entry after a restart.
		if !known || m.Term <= log.term && commit <= log.index {
			d.mu.Unlock()
			return known, nil
		}
		if d.changed == nil {
			d.changed = make(chan struct{})
		}
		changed := d.changed
		d.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// record notes that the terms, entries and snapshots of updates are durable.
func (d *Durable) record(updates []pb.Update) {
	if len(updates) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.logs == nil {
		d.logs = make(map[raftio.NodeInfo]durableLog)
	}
	for i := range updates {
		update := &updates[i]
		replica := raftio.GetNodeInfo(update.ShardID, update.ReplicaID)
		log := d.logs[replica]
		// Both cases can shorten the log.
		if !pb.IsEmptySnapshot(update.Snapshot) {
			log.index = update.Snapshot.Index
		}
		if n := len(update.EntriesToSave); n > 0 {
			log.index = update.EntriesToSave[n-1].Index
		}
		// The commit index accounts for the entries that were saved before a restart.
		d.logs[replica] = durableLog{term: max(log.term, update.Term), index: max(log.index, update.Commit)}
	}
	d.wakeLocked()
}

// forget removes a deleted replica.
func (d *Durable) forget(replica raftio.NodeInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, replica)
	d.wakeLocked()
}

func (d *Durable) wakeLocked() {
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}
