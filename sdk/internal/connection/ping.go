package connection

import (
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const (
	// While a call is open, a connection is checked every checkEvery, and closed after silentChecks without data.
	checkEvery   = pingAfter / 2
	silentChecks = int((pingAfter + pingWait) / checkEvery)
	// Otherwise, it is pinged after idlePingAfter, because each side closes it after idleTimeout without data.
	idlePingAfter = 20 * time.Second
	idleTimeout   = 30 * time.Second
)

var errNoPong = &net.OpError{Op: "ping", Net: "tcp", Err: os.ErrDeadlineExceeded}

// pings decides when an upgraded connection gets an empty message, which the node answers. Its fields, except
// for timedOut, are protected by pipeline.mu.
type pings struct {
	timer *time.Timer // calls check; nil over HTTP/2
	// expecting is set while a call relies on pings, and until the node has been heard after it.
	expecting bool
	// received is the connection's count of reads at the last check, and silent counts the checks since it has changed.
	received uint64
	silent   int
	sent     time.Time // of the last message
	due      bool
	timedOut atomic.Bool
}

// reliesOnPings reports whether only pings can show a call that its connection is silent. A session's keeper
// checks the connection of its renewals, which also find what a silent loss stream misses.
func (p *pipeline) reliesOnPings(c *pipedCall) bool {
	procedure := c.wire.GetProcedure()
	return !p.renews || procedure != conclavev1.Procedure_PROCEDURE_LEASE_RENEW_LEASE && procedure != conclavev1.Procedure_PROCEDURE_LEASE_WATCH_LEASE
}

func (p *pipeline) startPingsLocked(conv *conversation) {
	conv.pings.sent = time.Now()
	conv.pings.timer = time.AfterFunc(idlePingAfter, func() { p.check(conv) })
}

// expectLocked starts the frequent checks, before a message is sent that relies on them.
func (s *pings) expectLocked(conn *wire.Conn) {
	if !s.expecting && s.timer != nil {
		s.expecting, s.received, s.silent = true, conn.Reads(), 0
		s.timer.Reset(checkEvery)
	}
}

// check closes a silent connection, or pings the node if that is due.
func (p *pipeline) check(conv *conversation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != conv {
		return
	}
	s := &conv.pings
	if reads := conv.turns.conn.Reads(); reads != s.received {
		s.received, s.silent, s.expecting = reads, 0, p.expectsLocked()
	} else if s.expecting {
		s.silent++
	}
	next := checkEvery
	switch idle := time.Since(s.sent); {
	case s.silent >= silentChecks:
		s.timedOut.Store(true)
		go conv.carrier.end() // closing TLS may block
		return
	case s.expecting:
		s.due = s.silent > 0 || idle >= pingAfter
	case idle < idlePingAfter:
		next = idlePingAfter - idle
	default:
		s.due, next = true, idlePingAfter
	}
	if s.timer.Reset(next); s.due {
		p.signal()
	}
}

// expectsLocked reports whether an open call relies on pings.
func (p *pipeline) expectsLocked() bool {
	for _, c := range p.sent {
		if p.reliesOnPings(c) {
			return true
		}
	}
	return false
}
