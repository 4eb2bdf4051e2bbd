package conclavetest

import (
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Line is a network of its own between some clients and the server, which the test can
// cut. It ends with the test.
type Line struct {
	cluster   *cluster
	proxies   []*testkit.Proxy // one for each node
	endpoints []string
}

// Line returns a new line to the server. The clients that Line.Client returns use it, and all
// programs that are given its endpoints.
func (s *Server) Line(t testing.TB) *Line {
	t.Helper()
	l := &Line{cluster: s.cluster}
	for _, n := range s.nodes {
		scheme, address, _ := strings.Cut(n.endpoint, "://")
		p := testkit.StartProxy(t, address)
		l.proxies = append(l.proxies, p)
		endpoint := scheme + "://" + p.Address().String()
		l.endpoints = append(l.endpoints, endpoint)
		s.cluster.addPath(endpoint, func() bool { return n.runs() && p.Passes() })
	}
	return l
}

// Endpoints returns the URLs of the server over this line.
func (l *Line) Endpoints() []string { return slices.Clone(l.endpoints) }

// Client returns a client that uses the line. It is closed when the test ends.
func (l *Line) Client(t testing.TB, opts ...conclave.Option) *conclave.Client {
	t.Helper()
	return l.cluster.client(t, l.endpoints, opts)
}

// Cut loses all packets from now on, in both directions. Nobody is told: calls wait for
// answers, and sessions end when no renewal was acknowledged in time. Server.Elapse makes
// that time pass at once.
func (l *Line) Cut() {
	for _, p := range l.proxies {
		p.Cut()
	}
}

// Heal ends a Cut. Connections that neither side has given up go on.
func (l *Line) Heal() {
	for _, p := range l.proxies {
		p.Heal()
	}
}
