package etcd_test

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/grpc"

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
				holder, lease := lock(t, s.native, "l", grant(t, s.native, 0, 60).GetID()), grant(t, s.native, 0, 60).GetID()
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
