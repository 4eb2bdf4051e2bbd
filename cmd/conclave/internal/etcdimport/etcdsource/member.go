package etcdsource

import (
	"context"
	"errors"
	"math"
	"net"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// attemptTimeout bounds one call to one member.
const attemptTimeout = 20 * time.Second

// A connection that is silent for pingAfter is pinged. etcd closes connections that ping
// more often than every 5 s.
const (
	pingAfter = 10 * time.Second
	pingWait  = 5 * time.Second
)

// member is one endpoint.
type member struct {
	endpoint string
	conn     *grpc.ClientConn
	dialed   dialed
	kv       pb.KVClient
	lease    pb.LeaseClient
	watch    pb.WatchClient
	auth     pb.AuthClient
}

func newMember(endpoint string, config Config) (*member, error) {
	at, err := parse(endpoint, config.TLS != nil)
	if err != nil {
		return nil, err
	}
	m := &member{endpoint: endpoint}
	security := insecure.NewCredentials()
	if at.secure {
		settings := config.TLS.Clone()
		if settings == nil {
			settings = secure.Default()
		}
		security = credentials.NewTLS(settings)
	}
	m.conn, err = grpc.NewClient("passthrough:///"+at.address,
		grpc.WithTransportCredentials(security),
		grpc.WithContextDialer(m.dialed.with(&net.Dialer{Timeout: config.DialTimeout})),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingWait}),
		grpc.WithDisableServiceConfig(),
	)
	if err != nil {
		return nil, err
	}
	m.kv, m.lease = pb.NewKVClient(m.conn), pb.NewLeaseClient(m.conn)
	m.watch, m.auth = pb.NewWatchClient(m.conn), pb.NewAuthClient(m.conn)
	return m, nil
}

func (m *member) close() { _ = m.conn.Close() }

// pick returns the current member.
func (e *Etcd) pick() *member {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.members[e.mu.current]
}

// failOver switches from m to the next member, unless another call has done so.
func (e *Etcd) failOver(m *member) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.members[e.mu.current] == m {
		e.mu.current = (e.mu.current + 1) % len(e.members)
	}
}

// try makes a call to one member after the other until there is an answer. That is safe,
// because all calls only read.
func try[Res any](ctx context.Context, e *Etcd, call func(context.Context, *member) (Res, error)) (Res, error) {
	end := time.Now().Add(e.timeout)
	var p delay
	for {
		m := e.pick()
		res, err := attempt(ctx, e, m, call)
		if err == nil || !passing(err) || ctx.Err() != nil {
			return res, e.explain(ctx, m, err)
		}
		e.failOver(m)
		if time.Now().After(end) || !p.sleep(ctx) {
			return res, e.explain(ctx, m, err)
		}
	}
}

// attempt makes a call, and repeats it once if the token was too old.
func attempt[Res any](ctx context.Context, e *Etcd, m *member, call func(context.Context, *member) (Res, error)) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var none Res
	for again := false; ; again = true {
		authorized, err := e.authorized(ctx, m)
		if err != nil {
			return none, err
		}
		res, err := call(authorized, m)
		if err == nil || again || !e.outdated(err) {
			return res, err
		}
		e.forgetToken()
	}
}

// delay is the time between attempts, which grows each time.
type delay struct{ last time.Duration }

// sleep waits. It reports false if ctx was done first.
func (p *delay) sleep(ctx context.Context) bool {
	p.last = min(max(2*p.last, 50*time.Millisecond), time.Second)
	return pause.For(ctx, p.last)
}

// dialed remembers why the last attempt to connect failed, because grpc wraps that in a
// long message.
type dialed struct{ failure errorBox }

func (d *dialed) with(dialer *net.Dialer) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		d.failure.set(err)
		return conn, err
	}
}

// reason returns why the last attempt to connect failed, or nil if it succeeded.
func (d *dialed) reason() error {
	err := d.failure.get()
	var network *net.OpError
	if errors.As(err, &network) {
		return network.Err
	}
	return err
}
