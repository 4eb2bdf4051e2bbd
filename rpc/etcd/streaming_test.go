package etcd

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/rpc/internal/leaders"
)

// silent is a stream of a client that asks for nothing.
type silent struct {
	grpc.ServerStream
	ctx context.Context
}

func (s silent) Context() context.Context     { return s.ctx }
func (s silent) Send(*pb.WatchResponse) error { return nil }
func (s silent) Recv() (*pb.WatchRequest, error) {
	<-s.ctx.Done()
	return nil, s.ctx.Err()
}

func onServer(t *testing.T, test func(t *testing.T, s *Server, f *fake)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(0)
		s, err := New(Config{Cluster: f})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		test(t, s, f)
	})
}

// watch is a stream of a client that wants a leader, or does not say so.
func (s *Server) watch(ctx context.Context, wants bool) <-chan error {
	if wants {
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader))
	}
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithCancel(ctx) // as the end of a stream does
		defer cancel()
		ended <- watchServer{Server: s}.Watch(silent{ctx: ctx})
	}()
	return ended
}

// A node that knows no leader ends streams after three election timeouts, as
// etcd does for those that ask for it. Others are not left in the dark either:
// the error makes them go to another node. An election ends nothing.
func TestLeaderless(t *testing.T) {
	onServer(t, func(t *testing.T, s *Server, f *fake) {
		wants, silent := s.watch(t.Context(), true), s.watch(t.Context(), false)
		<-time.After(time.Minute)
		f.lead(0)
		<-time.After(leaders.NoLeaderTimeout - leaders.Check)
		f.lead(2)
		<-time.After(time.Minute)
		select {
		case err := <-wants:
			t.Fatalf("ended by an election: %v", err)
		case err := <-silent:
			t.Fatalf("ended by an election: %v", err)
		default:
		}

		f.lead(0)
		began := time.Now()
		if err := <-wants; !errors.Is(err, rpctypes.ErrGRPCNoLeader) {
			t.Errorf("who wants a leader was told %v", err)
		}
		if err := <-silent; !errors.Is(err, rpctypes.ErrGRPCUnhealthy) {
			t.Errorf("the other was told %v", err)
		}
		if took := time.Since(began); took < leaders.NoLeaderTimeout || took > leaders.NoLeaderTimeout+2*leaders.Check {
			t.Errorf("they were told after %v", took)
		}

		// Who comes now has as long.
		began = time.Now()
		<-s.watch(t.Context(), false)
		if took := time.Since(began); took < leaders.NoLeaderTimeout-leaders.Check {
			t.Errorf("the next one was sent away after %v", took)
		}
		f.lead(1)
		<-time.After(time.Second)
		again := s.watch(t.Context(), true)
		select {
		case err := <-again:
			t.Errorf("ended with %v although there is a leader", err)
		case <-time.After(time.Hour):
		}
	})
}

// A client that requires a leader may resume at the same stale node. It is told that there is no leader only
// if the node stays stale without stepping aside, as a partitioned learner does.
func TestStaleNodeReportsNoLeaderLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(0)
		s := testkit.Value(New(Config{Cluster: f}))(t)
		defer s.Close()
		f.fitness.SetStale(true)
		if err := <-s.watch(t.Context(), true); !errors.Is(err, rpctypes.ErrGRPCUnhealthy) {
			t.Errorf("the first watch ended with %v", err)
		}
		began := time.Now()
		if err := <-s.watch(t.Context(), true); !errors.Is(err, rpctypes.ErrGRPCNoLeader) || time.Since(began) != leaders.NoLeaderTimeout {
			t.Errorf("the second watch ended with %v after %v", err, time.Since(began))
		}
	})
}

func TestRequiredLeaderIsAwaitedOncePerOutage(t *testing.T) {
	onServer(t, func(t *testing.T, s *Server, f *fake) {
		admit := func(name string, timeout time.Duration, want error, after time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			err := s.admit(metadata.NewIncomingContext(ctx, metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)), pb.KV_Put_FullMethodName)
			if took := time.Since(began); !errors.Is(err, want) || took != after {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, took, want, after)
			}
		}
		for range 2 {
			for range 3 {
				f.lead(0)
				time.AfterFunc(595*time.Millisecond, func() { f.lead(2) })
				admit("a transfer", time.Minute, nil, 600*time.Millisecond)
			}
			f.lead(0)
			admit("a short timeout", 200*time.Millisecond, rpctypes.ErrGRPCNoLeader, 100*time.Millisecond)
			admit("the start of an outage", time.Minute, rpctypes.ErrGRPCNoLeader, 900*time.Millisecond)
			<-time.After(time.Minute)
			admit("a long outage", time.Minute, rpctypes.ErrGRPCNoLeader, 0)
			f.lead(1)
			<-time.After(2 * leaders.Check)
		}
	})
}

// How a stream ends says why.
func TestWatchEnds(t *testing.T) {
	onServer(t, func(t *testing.T, s *Server, _ *fake) {
		ctx, cancel := context.WithCancel(t.Context())
		ended := s.watch(ctx, false)
		synctest.Wait()
		cancel()
		if err := <-ended; !errors.Is(err, rpctypes.ErrGRPCWatchCanceled) {
			t.Errorf("canceled: %v", err)
		}
		ended = s.watch(t.Context(), false)
		synctest.Wait()
		s.Drain()
		if err := <-ended; !errors.Is(err, rpctypes.ErrGRPCStopped) {
			t.Errorf("drained: %v", err)
		}
	})
}
