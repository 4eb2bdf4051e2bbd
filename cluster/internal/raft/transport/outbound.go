package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/net/rawtcp"
	"github.com/conclavehq/conclave/internal/stats"
)

// dialTimeout bounds connecting and the handshake together.
const dialTimeout = 5 * time.Second

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return rawtcp.Dial(ctx, new(net.Dialer), addr)
}

// GetConnection dials the node at target, an address that Registry.Resolve returned.
// The connection is closed when ctx is done.
func (t *Transport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	conn, err := t.dial(ctx, target)
	if err != nil {
		return nil, err
	}
	return &messageConn{peerConn: conn, trips: &t.mux.trips, redial: func() (*peerConn, error) { return t.dial(ctx, target) }}, nil
}

// messageConn is a connection that survives a restart of the peer. After a failure,
// Dragonboat drops the messages and does not contact the peer for up to an election
// timeout, and longer each time. A node that becomes leader right after a restart would
// then get no answers and could commit nothing.
type messageConn struct {
	*peerConn
	trips  *roundTrips
	redial func() (*peerConn, error)
}

// SendMessageBatch sends messages, over a new connection if the current one has ended.
// A batch may arrive twice, which Raft tolerates.
func (c *messageConn) SendMessageBatch(batch pb.MessageBatch) error {
	c.trips.sending(batch.Requests)
	err := c.peerConn.SendMessageBatch(batch)
	if err == nil {
		return nil
	}
	fresh, dialErr := c.redial()
	if dialErr != nil {
		return errors.Join(err, dialErr)
	}
	c.peerConn.Close()
	c.peerConn = fresh
	return fresh.SendMessageBatch(batch)
}

// GetSnapshotConnection dials a connection for the chunks of one snapshot.
func (t *Transport) GetSnapshotConnection(ctx context.Context, target string) (raftio.ISnapshotConnection, error) {
	return t.dial(ctx, target)
}

func (t *Transport) dial(ctx context.Context, target string) (*peerConn, error) {
	addr := addrOf(target)
	names := t.cfg.Registry.namesAt(addr)
	if len(names) == 0 {
		return nil, fmt.Errorf("transport: no known node at %s", addr)
	}
	if !t.enter() {
		return nil, net.ErrClosed
	}
	traffic := t.mux.Traffic(names[0])
	life, end := context.WithCancel(ctx)
	unhook := context.AfterFunc(t.ctx, end)
	giveUp := func(err error) (*peerConn, error) {
		unhook()
		end()
		t.wg.Done()
		traffic.Failures.Add(1)
		t.cfg.Registry.unreachable(target)
		return nil, fmt.Errorf("transport: peer %s: %w", addr, err)
	}

	dialing, cancel := context.WithTimeout(life, dialTimeout)
	defer cancel()
	conn, err := t.cfg.Dial(dialing, addr)
	if err != nil {
		return giveUp(err)
	}
	context.AfterFunc(life, func() { _ = conn.Close() })
	tune(conn)
	deadline, _ := dialing.Deadline()
	_ = conn.SetDeadline(deadline)
	if err := t.introduce(conn, names); err != nil {
		return giveUp(err)
	}
	_ = conn.SetDeadline(time.Time{})

	c := &peerConn{conn: conn, life: life, end: end, pace: t.pace, traffic: traffic}
	go func() {
		defer t.wg.Done()
		defer unhook()
		c.watch()
	}()
	return c, nil
}

// peerConn is a dialed connection after its handshake. Dragonboat uses it from one
// goroutine. Closing it, a shutdown and a vanished peer all cancel life, which ends a
// blocked write.
type peerConn struct {
	conn net.Conn
	life context.Context
	end  context.CancelFunc // closes conn
	pace *pacer
	buf  []byte

	traffic *stats.Peer
}

// watch closes the connection when the peer does. The accepting side never sends, so
// any result of Read means the end. Without watch, the first batch after a restart of
// the peer would be lost in a dead connection.
func (c *peerConn) watch() {
	var one [1]byte
	_, _ = c.conn.Read(one[:])
	c.end()
}

// Close closes the connection. Data sent before still arrives.
func (c *peerConn) Close() { c.end() }

// SendMessageBatch sends messages. An error affects only this connection.
func (c *peerConn) SendMessageBatch(batch pb.MessageBatch) error {
	size := batch.Size()
	if size <= keptBufferLen || len(batch.Requests) == 1 {
		return c.send(batchFrame, size, batch.MarshalTo)
	}
	// The receiver holds a whole frame twice, and may have less memory than this node.
	first, second, half := batch, batch, len(batch.Requests)/2
	first.Requests, second.Requests = batch.Requests[:half], batch.Requests[half:]
	if err := c.SendMessageBatch(first); err != nil {
		return err
	}
	return c.SendMessageBatch(second)
}

// SendChunk sends a part of a snapshot, subject to the rate limit.
func (c *peerConn) SendChunk(chunk pb.Chunk) error {
	size := chunk.Size()
	if err := c.pace.wait(c.life, size); err != nil {
		return err
	}
	return c.send(chunkFrame, size, chunk.MarshalTo)
}

func (c *peerConn) send(kind frameKind, size int, marshalTo func([]byte) (int, error)) error {
	if err := c.life.Err(); err != nil {
		return err
	}
	if limit := kind.maxLen(); size > limit {
		return fmt.Errorf("transport: frame of %d bytes exceeds %d", size, limit)
	}
	if cap(c.buf) < frameHeaderLen+size {
		c.buf = make([]byte, frameHeaderLen+size)
	}
	b := c.buf[:frameHeaderLen+size]
	n, err := marshalTo(b[frameHeaderLen:])
	if err != nil {
		return err
	}
	b = b[:frameHeaderLen+n]
	frameHeader(b, kind)
	if cap(c.buf) > keptBufferLen {
		c.buf = nil
	}
	if err := writeFrame(c.conn, b); err != nil {
		c.traffic.Failures.Add(1)
		return errors.Join(err, c.life.Err())
	}
	c.traffic.SentBytes.Add(int64(n))
	return nil
}
