package transport

import (
	"errors"
	"net"

	"github.com/conclavehq/conclave/internal/net/rawtcp"
)

// accept accepts connections until the listener is closed.
func (m *Mux) accept(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			if !errors.Is(err, net.ErrClosed) {
				m.log.Error().Err(err).Msg("the peer port failed")
			}
			return
		}
		m.admit(rawtcp.Wrap(conn))
	}
}

// admit starts a connection's goroutine. If too many connections are in their
// handshake, it closes the oldest.
func (m *Mux) admit(conn net.Conn) {
	c := &muxConn{Conn: conn, mux: m}
	m.mu.Lock()
	full := len(m.mu.conns) >= m.cfg.MaxConnections
	if m.mu.closed || full {
		m.mu.Unlock()
		_ = conn.Close()
		if full {
			m.log.Warn().Int("limit", m.cfg.MaxConnections).Msg("peer connection closed: too many connections")
		}
		return
	}
	m.mu.conns[c] = struct{}{}
	m.wg.Add(1)
	m.mu.Unlock()

	leave, pushed := m.handshakes.Add(c)
	if pushed {
		m.log.Warn().Int("limit", m.cfg.MaxHandshakes).
			Msg("too many pending peer handshakes: closed the oldest connection")
	}
	go func() {
		defer m.wg.Done()
		m.sniff(c, leave)
	}()
}
