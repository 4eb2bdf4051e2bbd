package dns

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// maxConnections limits the TCP connections of all ports. A further one closes the oldest.
	maxConnections = 128
	// tcpTimeout limits the wait for a complete query, and the time to send a response.
	tcpTimeout = 10 * time.Second
)

// acceptTCP serves connections until the server is closed.
func (s *Server) acceptTCP(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			if !pause.For(s.ctx, errorPause) {
				return
			}
			s.errors.Error().Err(err).Msg("cannot accept a DNS connection; retrying")
			continue
		}
		leave, _ := s.conns.Add(conn)
		s.tasks.Go(func() {
			defer leave()
			if s.cfg.Budget != nil {
				defer s.cfg.Budget.Open.Force(budget.TaskBytes).Release()
			}
			defer func() { _ = conn.Close() }()
			defer context.AfterFunc(s.ctx, func() { _ = conn.Close() })()
			for s.exchangeTCP(conn) {
			}
		})
	}
}

// exchangeTCP responds to one query, and reports whether the connection is still usable.
func (s *Server) exchangeTCP(conn net.Conn) bool {
	var prefix [2]byte
	if err := conn.SetReadDeadline(time.Now().Add(tcpTimeout)); err != nil {
		return false
	}
	if _, err := io.ReadFull(conn, prefix[:]); err != nil {
		return false
	}
	size := binary.BigEndian.Uint16(prefix[:])
	if size > maxQueryBytes {
		s.metrics.dropped.Inc()
		return false
	}
	query := make([]byte, size)
	if _, err := io.ReadFull(conn, query); err != nil {
		return false
	}
	response := s.respond(query, overTCP)
	if response == nil || conn.SetWriteDeadline(time.Now().Add(tcpTimeout)) != nil {
		return false
	}
	if s.cfg.Budget != nil {
		defer s.cfg.Budget.Force(len(response)).Release()
	}
	binary.BigEndian.PutUint16(prefix[:], uint16(len(response)))
	_, err := (&net.Buffers{prefix[:], response}).WriteTo(conn)
	return err == nil
}
