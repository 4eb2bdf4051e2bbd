package dns

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/listener"
)

// Config configures a Server.
type Config struct {
	// Domain is the zone, as dnsname.Domain returns it.
	Domain string
	// User is the user whose permissions apply while authentication is enabled.
	User string
	// TTL is that of records and negative responses.
	TTL time.Duration
	// MaxStale is the age of the state above which queries fail; 0 is no limit.
	MaxStale time.Duration
	// CacheBytes limits the cache of services.
	CacheBytes int
	// Budget counts the TCP connections, which their own limit keeps few. It may be nil.
	Budget *budget.Node
	Log    zerolog.Logger
}

// Server serves DNS over UDP and TCP. It is safe for concurrent use.
type Server struct {
	cfg  Config
	zone zone
	// errors is a throttled log, because clients decide how often a query fails.
	errors  zerolog.Logger
	metrics *metrics
	// source is nil until Attach.
	source atomic.Pointer[source]
	conns  *listener.Pending

	// ctx ends with Close, which waits for tasks.
	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup
}

// New returns a server without ports. The caller must close it.
func New(cfg Config) *Server {
	s := &Server{
		cfg:     cfg,
		zone:    zone{domain: cfg.Domain, apex: cfg.Domain + ".", ttl: uint32(cfg.TTL / time.Second)},
		errors:  cfg.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 10 * time.Second}),
		metrics: newMetrics(),
		conns:   listener.NewPending(maxConnections),
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Listen serves UDP and TCP at an address until Close, and returns the address with its actual port.
func (s *Server) Listen(ctx context.Context, opener net.ListenConfig, address string) (string, error) {
	tcp, err := opener.Listen(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	udp, err := listenUDP(ctx, opener, tcp.Addr().String())
	if err != nil {
		return "", errors.Join(err, tcp.Close())
	}
	tcp = listener.Retrying(tcp, func(err error) { s.cfg.Log.Error().Err(err).Msg(listener.AcceptFailed) })
	s.tasks.Go(func() { s.acceptTCP(tcp) })
	for range udpWorkers {
		s.tasks.Go(func() { s.serveUDP(udp) })
	}
	s.tasks.Go(func() {
		<-s.ctx.Done()
		_, _ = tcp.Close(), udp.Close() // nothing is buffered
	})
	return tcp.Addr().String(), nil
}

// Attach gives the server its data; until then it responds with SERVFAIL. Call it at most once.
func (s *Server) Attach(c Cluster, access Access) {
	src := newSource(c, access, s.cfg, s.metrics)
	s.tasks.Go(func() { src.freshness.run(s.ctx) })
	s.tasks.Go(func() { src.cache.run(s.ctx) })
	s.tasks.Go(func() { src.watchUser(s.ctx) })
	s.source.Store(src)
}

// Close closes the ports and connections, and waits for the server's goroutines.
func (s *Server) Close() {
	s.stop()
	s.tasks.Wait()
}
