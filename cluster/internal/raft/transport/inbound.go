package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/conclavehq/conclave/internal/stats"
)

// errChunkRejected means that Dragonboat rejects the rest of a snapshot. It logs the
// reason itself.
var errChunkRejected = errors.New("snapshot rejected")

// serve runs an accepted Raft connection until it ends. It is called by the
// Mux after the magic, with the handshake deadline set; identified is called
// when the handshake is over.
func (t *Transport) serve(conn net.Conn, identified func()) {
	if !t.enter() {
		return
	}
	defer t.wg.Done()
	defer context.AfterFunc(t.ctx, func() { _ = conn.Close() })()

	peer, err := t.accept(conn)
	if err != nil {
		t.log.Warn().Err(err).Stringer("remote", conn.RemoteAddr()).Msg("peer connection rejected")
		return
	}
	defer t.dismiss(peer.Name)
	identified()
	t.cfg.Registry.reachable(peer.Name)
	_ = conn.SetDeadline(time.Time{})

	if err := t.receive(conn, peer); errors.Is(err, errBadFrame) {
		t.log.Error().Err(err).Str("peer", peer.Name).Stringer("remote", conn.RemoteAddr()).
			Msg("peer connection closed")
	}
}

// receive passes frames to Dragonboat until the connection or a frame is bad.
func (t *Transport) receive(conn net.Conn, peer Hello) error {
	frames, traffic := newFrameReader(conn), t.mux.Traffic(peer.Name)
	var order chunkOrder
	for {
		kind, payload, err := frames.next()
		if err != nil {
			return err
		}
		traffic.ReceivedBytes.Add(int64(len(payload)))
		if kind == batchFrame {
			err = t.receiveBatch(payload, peer, &traffic.RoundTrips)
		} else {
			err = t.receiveChunk(payload, peer, &order)
		}
		if err != nil {
			return err
		}
	}
}

// receiveBatch delivers a batch. Dragonboat learns replicas' addresses from
// SourceAddress, so it is cleared unless it is the peer's own.
func (t *Transport) receiveBatch(payload []byte, peer Hello, samples *stats.Durations) error {
	batch, err := decodeBatch(payload)
	if err != nil {
		return err
	}
	if name, known := t.cfg.Registry.name(batch.SourceAddress); !known || name != peer.Name {
		batch.SourceAddress = ""
	}
	t.mux.trips.received(batch.Requests, samples)
	t.onBatch(batch)
	return nil
}

// AwaitChunks waits for the snapshot chunks that are being stored. Call it after AcceptSnapshot has
// begun to reject a replica and before its data is deleted: Dragonboat would panic on such a chunk.
func (m *Mux) AwaitChunks() {
	if t := m.raft(); t != nil {
		t.chunks.Lock()
		defer t.chunks.Unlock()
	}
}

func (t *Transport) receiveChunk(payload []byte, peer Hello, order *chunkOrder) error {
	chunk, err := decodeChunk(payload)
	if err != nil {
		return err
	}
	if err := order.vet(chunk); err != nil {
		return err
	}
	t.chunks.RLock()
	defer t.chunks.RUnlock()
	if accept := t.cfg.AcceptSnapshot; accept != nil && !accept(chunk.ShardID, chunk.ReplicaID) {
		return fmt.Errorf("%w: replica %d of shard %d is not running on this node",
			errBadFrame, chunk.ReplicaID, chunk.ShardID)
	}
	if fits := t.cfg.SnapshotFits; fits != nil && chunk.ChunkId == 0 && !fits(chunk.ShardID, peer.Name) {
		return errChunkRejected
	}
	if !t.onChunk(chunk) {
		return errChunkRejected
	}
	return nil
}
