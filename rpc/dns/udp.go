package dns

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// udpWorkers is how many queries of a UDP port are in progress at once. Further ones wait in the
	// socket's buffer. It exceeds maxElectionReads, so that those cannot block all workers.
	udpWorkers = 2 * maxElectionReads
	// errorPause is the pause after a socket has failed.
	errorPause = 100 * time.Millisecond
)

func listenUDP(ctx context.Context, opener net.ListenConfig, address string) (*net.UDPConn, error) {
	packets, err := opener.ListenPacket(ctx, "udp", address)
	if err != nil {
		return nil, err
	}
	conn := packets.(*net.UDPConn)
	if conn.LocalAddr().(*net.UDPAddr).IP.IsUnspecified() {
		// Clients drop a response that does not come from the address that they queried. A socket may
		// support only one family, and Windows neither; routing then chooses the source.
		_ = ipv4.NewPacketConn(conn).SetControlMessage(ipv4.FlagDst, true)
		_ = ipv6.NewPacketConn(conn).SetControlMessage(ipv6.FlagDst, true)
	}
	return conn, nil
}

// serveUDP responds to one packet at a time until the socket is closed.
func (s *Server) serveUDP(conn *net.UDPConn) {
	buffer := make([]byte, maxQueryBytes)
	for {
		n, session, err := dns.ReadFromSessionUDP(conn, buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.errors.Warn().Err(err).Msg("cannot read a DNS query; retrying")
			pause.For(s.ctx, errorPause)
			continue
		}
		response := s.respond(buffer[:n], overUDP)
		if response == nil {
			continue
		}
		if _, err := dns.WriteToSessionUDP(conn, response, session); err != nil && s.ctx.Err() == nil {
			s.errors.Warn().Err(err).Msg("cannot send a DNS response")
		}
	}
}
