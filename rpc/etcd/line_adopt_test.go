package etcd_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// partitioned is a node whose one withdrawal waits until healed is closed.
type partitioned struct {
	*site
	begun, healed, applied chan struct{}
}

func (p *partitioned) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	if !withdraws(cmd) {
		return p.site.Propose(ctx, shard, cmd)
	}
	close(p.begun)
	<-p.healed
	defer close(p.applied)
	return p.site.Propose(context.WithoutCancel(ctx), shard, cmd)
}

// A call that was abandoned at a partitioned node does not delete the key that another call with the
// same lease has returned, whichever of them began first.
func TestLateWithdrawal(t *testing.T) {
	calls := map[string]func(context.Context, *testing.T, *grpc.ClientConn, int64) (wait func() error){
		"Lock": func(ctx context.Context, t *testing.T, conn *grpc.ClientConn, lease int64) func() error {
			answer := lockLater(ctx, conn, "l", lease)
			return func() error { _, err := take(t, answer); return err }
		},
		"Campaign": func(ctx context.Context, t *testing.T, conn *grpc.ClientConn, lease int64) func() error {
			answer := campaignLater(ctx, conn, "l", "value", lease)
			return func() error { _, err := take(t, answer); return err }
		},
	}
	for name, call := range calls {
		for _, retry := range []string{"before the abandoned call", "while waiting", "when the lock is free", "never"} {
			t.Run(name+" retried "+retry, func(t *testing.T) {
				s := newSite(t)
				node := &partitioned{site: s, begun: make(chan struct{}), healed: make(chan struct{}), applied: make(chan struct{})}
				conn, heal := serveOver(t, node), sync.OnceFunc(func() { close(node.healed) })
				defer heal()
				lease := grant(t, s.native, 0, 60).GetID()
				unlock(t, s.native, lock(t, s.native, "l", lease).GetKey()) // an earlier grant of the same key
				holder := lock(t, s.native, "l", grant(t, s.native, 0, 60).GetID())
				// begin returns once its call has written the key.
				version := int64(0)
				begin := func(ctx context.Context, conn *grpc.ClientConn) func() error {
					wait, patience := call(ctx, t, conn, lease), within(t)
					for version++; patience.Err() == nil; {
						if line := lineOf(t, s.native, "l"); len(line) > 0 && line[len(line)-1].GetLease() == lease && line[len(line)-1].GetVersion() == version {
							return wait
						}
					}
					t.Fatal("the call does not write its key")
					return nil
				}
				var retried func() error
				if retry == "before the abandoned call" {
					retried = begin(within(t), s.native)
				}
				ctx, abandon := context.WithCancel(within(t))
				abandoned := begin(ctx, conn)
				if abandon(); abandoned() == nil {
					t.Fatal("the abandoned call succeeded")
				}
				<-node.begun
				if retry == "while waiting" {
					retried = begin(within(t), s.native)
				}
				unlock(t, s.native, holder.GetKey())
				if retry == "when the lock is free" {
					retried = begin(within(t), s.native)
				}
				want := 0
				if retried != nil {
					if want = 1; retried() != nil {
						t.Fatal("the retry failed")
					}
				}
				heal()
				<-node.applied
				if line := lineOf(t, s.native, "l"); len(line) != want {
					t.Errorf("the keys are %v, want %d", line, want)
				}
			})
		}
	}
}

// As in etcd, a holder's repeated call writes only a new value.
func TestRepeatedCallsLeaveTheKeyUnchanged(t *testing.T) {
	s := newSite(t)
	lease := grant(t, s.native, 0, 60).GetID()
	for i, value := range []string{"a", "a", "b", "b"} {
		if _, err := take(t, campaignLater(within(t), s.native, "l", value, lease)); err != nil {
			t.Fatal(err)
		}
		lock(t, s.native, "l", lease)
		if kv := lineOf(t, s.native, "l")[0]; kv.GetVersion() != int64(1+i/2) || string(kv.GetValue()) != value {
			t.Errorf("after call %d, the key is %v", i, kv)
		}
	}
}

// throttled is a node that rejects a number of commands because of the write quota.
type throttled struct {
	*site
	rejections atomic.Int32
}

func (n *throttled) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	if n.rejections.Add(-1) >= 0 {
		return nil, &cluster.QuotaError{Message: "over the write quota", RetryAfter: time.Millisecond}
	}
	return n.site.Propose(ctx, shard, cmd)
}

// A waiting call whose key was written meanwhile gets the lock despite the write quota.
func TestAdoptionOverWriteQuota(t *testing.T) {
	s := newSite(t)
	node := &throttled{site: s}
	holder := lock(t, s.native, "l", grant(t, s.native, 0, 60).GetID())
	answer := lockLater(within(t), serveOver(t, node), "l", grant(t, s.native, 0, 60).GetID())
	for patience := within(t); len(lineOf(t, s.native, "l")) < 2; {
		if patience.Err() != nil {
			t.Fatal("the call does not write its key")
		}
	}
	if _, err := pb.NewKVClient(s.native).Put(within(t), &pb.PutRequest{Key: lineOf(t, s.native, "l")[1].GetKey(), IgnoreLease: true}); err != nil {
		t.Fatal(err)
	}
	node.rejections.Store(2)
	unlock(t, s.native, holder.GetKey())
	if _, err := take(t, answer); err != nil {
		t.Errorf("the call failed with %v, and left %v", err, lineOf(t, s.native, "l"))
	}
}

// limited is a node that rejects all commands because of the size quota while full is set.
type limited struct {
	*site
	full     atomic.Bool
	rejected atomic.Int32
}

func (n *limited) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	if n.full.Load() {
		n.rejected.Add(1)
		return nil, &cluster.QuotaError{Message: "over the size quota"}
	}
	return n.site.Propose(ctx, shard, cmd)
}

// Promise S6: a granted call that cannot write its key again is answered when the limit ends, or when the key
// is deleted.
func TestAdoptionOverSizeQuota(t *testing.T) {
	for _, ends := range []string{"limit", "lease"} {
		t.Run("the "+ends+" ends", func(t *testing.T) {
			s := newSite(t)
			node := &limited{site: s}
			holder, lease := lock(t, s.native, "l", grant(t, s.native, 0, 60).GetID()), grant(t, s.native, 0, 60).GetID()
			answer := lockLater(within(t), serveOver(t, node), "l", lease)
			key := waitLine(t, s.native, "l", 2)[1].GetKey()
			if _, err := pb.NewKVClient(s.native).Put(within(t), &pb.PutRequest{Key: key, IgnoreLease: true}); err != nil {
				t.Fatal(err)
			}
			node.full.Store(true)
			unlock(t, s.native, holder.GetKey())
			testkit.Eventually(t, patience, func(context.Context) error {
				if node.rejected.Load() < 2 {
					return errors.New("the call does not retry its write")
				}
				return nil
			})
			waits(t, answer)
			want := ""
			if ends == "limit" {
				node.full.Store(false)
			} else {
				revoke(t, s.native, lease)
				want = "mutex: session is expired"
			}
			if _, err := take(t, answer); status.Convert(err).Message() != want {
				t.Errorf("the call returned %v, want %q", err, want)
			}
		})
	}
}
