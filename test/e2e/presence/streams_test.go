package presence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// presenceStream is a presence stream on a connection of its own, without a client library.
type presenceStream struct {
	net.Conn
	first  *conclavev1.WatchLeaseResponse
	cancel context.CancelFunc
	// ended gets the stream's error.
	ended      chan error
	heartbeats atomic.Int64
	// muted drops what the client sends, as if its process were stopped.
	muted atomic.Bool
}

func (s *presenceStream) Write(p []byte) (int, error) {
	if s.muted.Load() {
		return len(p), nil
	}
	return s.Conn.Write(p)
}

// present is a session that holds the test's mutex. Its TTL outlasts the test.
type present struct {
	*rig
	*conclave.Session
	user    profile.User
	grace   time.Duration
	http2   bool
	numbers uint64
	proxy   string // replaces the URLs of the nodes
}

func (r *rig) present(grace time.Duration) *present {
	r.t.Helper()
	s := r.session()
	_, err := s.Mutex(mutex).Lock(r.ctx)
	testkit.Must(r.t, err)
	return &present{rig: r, Session: s, user: profile.UserFor(profile.Lock), grace: grace}
}

func (p *present) tryAttach(index uint32, node int, avoid string) (*presenceStream, error) {
	s, protocols := &presenceStream{}, new(http.Protocols)
	protocols.SetHTTP1(!p.http2)
	protocols.SetHTTP2(p.http2)
	client := &http.Client{Transport: &http.Transport{
		TLSClientConfig: p.TLS(), Protocols: protocols,
		DialContext: func(ctx context.Context, network, address string) (_ net.Conn, err error) {
			s.Conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return s, err
		},
	}}
	p.t.Cleanup(client.CloseIdleConnections)
	ctx, call := connect.NewClientContext(p.ctx)
	(&http.Request{Header: call.RequestHeader()}).SetBasicAuth(p.user.Name, p.user.Password)
	ctx, s.cancel = context.WithCancel(ctx)
	p.numbers++
	stream, err := conclavev1connect.NewLeaseServiceClient(client, cmp.Or(p.proxy, p.Nodes[node].URL(p.port))).WatchLease(ctx, &conclavev1.WatchLeaseRequest{
		LeaseId:  int64(p.ID()),
		Presence: &conclavev1.Presence{Id: 7, Index: index, Number: p.numbers, ReleaseOnDisconnect: durationpb.New(p.grace), AvoidNode: avoid},
	})
	if err != nil {
		return nil, err
	}
	if !stream.Receive() {
		return nil, stream.Err()
	}
	s.first = stream.Msg()
	s.ended = make(chan error, 1)
	go func() {
		for stream.Receive() {
			if stream.Msg().GetAttached() != nil {
				s.heartbeats.Add(1)
			}
		}
		s.ended <- stream.Err()
	}()
	return s, nil
}

func (p *present) attach(index uint32, node int) *presenceStream {
	p.t.Helper()
	s, err := p.tryAttach(index, node, "")
	if testkit.Must(p.t, err); s.first.GetAttached().GetNode() != p.Nodes[node].Name {
		p.t.Fatalf("the first message is %v", s.first)
	}
	return s
}

func (p *present) crash(streams ...*presenceStream) {
	for _, s := range streams {
		testkit.Must(p.t, s.Close())
	}
}

func (p *present) awaitExpiry() {
	p.t.Helper()
	testkit.Until(p.t, launch.Patience, "the session's expiry", func() bool {
		_, err := p.Root.GetLease(p.ctx, p.ID())
		return strings.Contains(fmt.Sprint(err), "because its client disconnected")
	})
}

// wantConnected first lets another session expire by reports of the same nodes, which are committed in order.
func (p *present) wantConnected() {
	p.t.Helper()
	other := *p
	other.Session = p.session()
	other.crash(other.attach(0, 0), other.attach(1, 1))
	other.awaitExpiry()
	if lease, err := p.Root.GetLease(p.ctx, p.ID()); err != nil || lease.Disconnected || lease.ReleaseOnDisconnect != p.grace {
		p.t.Fatalf("the session is %+v, %v", lease, err)
	}
}

const shortGrace = 50 * time.Millisecond

// Guarantee L11.
func TestSessionEndsWithItsSecondStream(t *testing.T) {
	for _, port := range profile.Ports() {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/http2=%t", port, http2), func(t *testing.T) {
				p := newRig(t, profile.Config{}).present(shortGrace)
				p.port, p.http2 = port, http2
				replaced, one, two := p.attach(1, 1), p.attach(0, 0), p.attach(1, 2)
				p.crash(replaced, one)
				p.wantConnected()
				two.cancel()
				p.awaitExpiry()
				_, err := p.session().Mutex(mutex).TryLock(p.ctx)
				testkit.Must(p.t, err)
			})
		}
	}
}

// A node closes the HTTP/2 connection of a client that does not answer pings. That is a pause, and not a crash.
// Guarantee L11.
func TestTimedOutConnectionIsNotReported(t *testing.T) {
	p := newRig(t, profile.Config{}).present(shortGrace)
	p.http2 = true
	streams := []*presenceStream{p.attach(0, 0), p.attach(1, 1)}
	for _, s := range streams {
		s.muted.Store(true)
	}
	for _, s := range streams {
		if err := <-s.ended; err == nil || p.ctx.Err() != nil || s.heartbeats.Load() == 0 {
			t.Fatalf("the stream ended with %v after %d heartbeats", err, s.heartbeats.Load())
		}
	}
	p.wantConnected()
}

func TestRejectedPresenceChangesNothing(t *testing.T) {
	p := newRig(t, profile.Config{}).present(shortGrace)
	p.crash(p.attach(0, 0))
	p.attach(1, 1)
	if s, err := p.tryAttach(1, 0, p.Nodes[0].Name); err != nil || !s.first.GetAvoided() {
		t.Fatalf("a stream at the node to avoid: %v", err)
	}
	stranger, err := p.User(p.ctx, profile.Campaign)
	testkit.Must(p.t, err)
	for want, change := range map[string]func(*present){
		"presence.release_on_disconnect": func(p *present) { p.grace = 49 * time.Millisecond },
		"half the TTL":                   func(p *present) { p.grace = 31 * time.Minute },
		"higher number":                  func(p *present) { p.numbers = 0 },
		"another user":                   func(p *present) { p.user = stranger },
	} {
		wrong := *p
		change(&wrong)
		if _, err := wrong.tryAttach(1, 1, ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	p.wantConnected()
}

// Guarantee L11, promise S6.
func TestPresenceThroughFailures(t *testing.T) {
	p := newRig(t, profile.Config{}).present(shortGrace)
	p.attach(0, 0)
	p.attach(1, 1)
	testkit.Must(p.t, errors.Join(p.Nodes[0].Restart(), p.Nodes[1].Restart()))
	p.wantConnected()

	// The reports pass a quota, need no credentials, and wait for a quorum.
	_, err := p.Root.SetQuota(p.ctx, "default", conclave.QuotaChange{MaxBytes: new(int64(1 << 20))})
	testkit.Must(p.t, err)
	testkit.Until(p.t, launch.Patience, "the quota", func() bool {
		_, err := p.Root.Put(p.ctx, time.Now().String(), strings.Repeat("v", 256<<10))
		return errors.Is(err, conclave.ErrQuotaExceeded)
	})
	one, two := p.attach(0, 0), p.attach(1, 0)
	testkit.Must(p.t, p.Root.DeleteUser(p.ctx, p.user.Name))
	p.Nodes[1].Kill()
	p.Nodes[2].Kill()
	p.crash(one, two)
	testkit.Must(p.t, errors.Join(p.Nodes[1].Restart(), p.Nodes[2].Restart()))
	p.awaitExpiry()
}

// One of four nodes has no replica of the session's shard.
func TestPresenceWithPlacement(t *testing.T) {
	r := newRig(t, profile.Config{Size: 4})
	r.cli("placement", "set", "--replicas", "3")
	testkit.Until(r.t, launch.Patience, "the removal of the fourth replicas", func() bool {
		placement, err := r.Root.Placement(r.ctx)
		testkit.Must(r.t, err)
		for _, shard := range placement.Shards {
			if len(shard.Replicas) != 3 {
				return false
			}
		}
		return true
	})
	for node := range r.Nodes {
		p := r.present(shortGrace)
		p.crash(p.attach(0, node), p.attach(1, node))
		p.awaitExpiry()
	}
}

func TestDisconnectIsVisible(t *testing.T) {
	p := newRig(t, profile.Config{Size: 1}).present(10 * time.Minute)
	shows := func(want string, args ...string) {
		t.Helper()
		if !strings.Contains(p.cli(args...), want) {
			t.Errorf("%v does not show %q", args, want)
		}
	}
	one := p.attach(0, 0)
	two, err := p.tryAttach(1, 0, p.Nodes[0].Name)
	if err != nil || !two.first.GetAttached().GetOnlyNode() {
		t.Fatalf("the second stream at the only node: %v", err)
	}
	shows("connected; expires 10m", "lease", "get", p.ID().String())
	p.crash(one, two)
	p.awaitMetric(`conclave_sessions_disconnected{ns="default"} 1`)
	shows("disconnected; in its grace period", "lease", "get", p.ID().String())
	shows("(disconnected)", "lease", "list")
	shows("is disconnected, and its session expires in", "why", mutex)
	if got := p.request(p.user, http.MethodPost, "/conclave.v1.LeaseService/RenewLease", fmt.Sprintf(`{"lease_id":%d}`, p.ID())); !strings.Contains(got, "disconnected") {
		t.Errorf("a renewal in the grace period: %s", got)
	}

	p.grace = shortGrace
	p.crash(p.attach(0, 0))
	p.awaitMetric(`conclave_sessions_expired_on_disconnect_total{ns="default"} 1`)
	shows("because its client disconnected", "lease", "get", p.ID().String())
	shows("session expired, because it was disconnected", "why", mutex)
}
