package workload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

// requestRules sends the separate requests of one session for a mutex, and cancels them while copies arrive late at any node.
func requestRules(t *trial) {
	ctx, admin, s, raw := t.ctx, t.sdk.Mutex("m"), t.session("shared"), t.rawClient()
	anyNode := func() int { return t.rand.IntN(len(t.load.cfg.Endpoints)) }
	id := func(n uint64) *conclavev1.RequestId { return &conclavev1.RequestId{Client: t.name, Sequence: n} }
	acquire := func(n uint64, node int) (*conclavev1.AcquireMutexResponse, error) {
		body, err := t.post(raw, node, "MutexService/AcquireMutex", &conclavev1.AcquireMutexRequest{
			Namespace: t.name, RequestId: id(n), Name: "m", LeaseId: int64(s.ID()), Separate: true, WaitForever: true,
			Card: &conclavev1.Card{Identity: fmt.Sprint(n)},
		})
		res := &conclavev1.AcquireMutexResponse{}
		return res, cmp.Or(err, proto.Unmarshal(body, res))
	}
	repeat := func(n uint64) {
		for range 2 {
			delay, node := t.between(0, 500*time.Millisecond), anyNode()
			t.background.Go(func() {
				pause.For(ctx, delay)
				_, _ = acquire(n, node) // the state shows its effect
			})
		}
	}
	cancel := func(n uint64) {
		repeat(n)
		t.sleep(t.between(0, 300*time.Millisecond))
		for range 1 + t.rand.IntN(2) {
			must(t.post(raw, anyNode(), "LeaseService/CancelRequest", &conclavev1.CancelRequestRequest{Namespace: t.name, Request: id(n)}))
		}
		repeat(n)
	}
	state := func() []any {
		info := must(admin.Info(ctx))
		return []any{cmp.Or(info.Hold, &conclave.HoldInfo{}).Card.Identity, info.Waiting}
	}

	must(acquire(1, anyNode()))
	var granted [4]func() (*conclavev1.AcquireMutexResponse, error)
	for n := uint64(2); n <= 3; n++ {
		node := anyNode()
		granted[n] = async(t, func(context.Context) (*conclavev1.AcquireMutexResponse, error) { return acquire(n, node) })
		t.until(func() bool { return must(admin.Info(ctx)).Waiting == int64(n-1) })
		repeat(n)
	}
	cancel(4)
	t.sleep(time.Second)
	t.Equal("R12", "the holder and the waiters after one of them was canceled", state(), []any{"1", 2})
	cancel(1)
	t.Equal("R12", "the holder and the waiters after a grant was canceled", state(), []any{"2", 1})
	must(granted[2]())
	t.Equal("R12", "whether a retry says that a current grant is lost", must(acquire(2, anyNode())).GetLost(), false)
	must(admin.Break(ctx, "stuck", "operator"))
	t.Equal("R12", "whether a retry says that a broken grant is lost", must(acquire(2, anyNode())).GetLost(), true)
	cancel(2)
	t.Equal("R12", "the holder and the waiters after a broken grant was canceled", state(), []any{"3", 0})
	must(granted[3]())
	cancel(3)
	t.sleep(time.Second)
	t.Equal("R12", "the holder and the waiters after all were canceled", state(), []any{"", 0})
}
