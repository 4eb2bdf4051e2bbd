package budget

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const size = 64 * mib

func named(name string) func() string { return func() string { return name } }

func wantIdle(t *testing.T, n *Node) {
	t.Helper()
	if open, calls, messages := n.Used(); open != 0 || calls != 0 || messages != 0 || len(n.Open.shares.of)+len(n.Calls.shares.of) != 0 {
		t.Errorf("%d, %d and %d bytes remain, of %v and %v", open, calls, messages, n.Open.shares.of, n.Calls.shares.of)
	}
}

// However its clients behave and end, a node stays within its budget, and gets all of it back.
func TestNeverExceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(size, 10_000)
		var clients sync.WaitGroup
		var peak atomic.Int64
		for i := range 5000 {
			clients.Go(func() {
				random := rand.New(rand.NewPCG(1, uint64(i)))
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(random.IntN(5000))*time.Millisecond)
				defer cancel()
				conn := n.Accept(0, func() {})
				defer conn.Close()
				conn.Carries(PipelineBytes)
				a := n.Account(conn, RequestBytes)
				defer a.Close()
				steps := []func() error{
					func() error { return a.Arrive(i%2 == 0) },
					func() error { return a.Upload(ctx, func() int { return 1 << (i % 21) }) },
					func() error { return a.Admit(1<<random.IntN(20), named(fmt.Sprint(i%7)), i%4 == 0) },
					a.Stand,
					func() error { return a.Stream("s", 0) },
					func() error { return a.Wait(ctx, 1<<random.IntN(23)) },
				}
				for _, step := range steps[:1+random.IntN(len(steps))] {
					if step() != nil {
						return
					}
					if open, calls, messages := n.Used(); open+calls+messages > peak.Load() {
						peak.Store(open + calls + messages)
					}
					<-time.After(time.Duration(random.IntN(300)) * time.Millisecond)
				}
			})
		}
		if clients.Wait(); peak.Load() > size || peak.Load() < size/2 {
			t.Errorf("the peak is %d bytes of %d", peak.Load(), size)
		}
		wantIdle(t, n)
	})
}

// At a node that is full in every way, a client can still connect and renew, but start nothing.
func TestRenewalsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(size, 10_000)
		var cut atomic.Int64
		for range 3000 {
			n.Accept(0, func() { cut.Add(1) })
		}
		for i := range 1000 {
			_ = n.Account(nil, RequestBytes).Admit(0, named(fmt.Sprint(i)), false)
		}
		n.Force(size)
		synctest.Wait()
		open, _ := n.Connections()
		if provisional := 3000 - open - cut.Load(); provisional != int64(n.conns.slots) {
			t.Errorf("%d connections are provisional", provisional)
		}
		conn := n.Accept(0, func() { t.Error("the newest connection was closed") })
		if err := n.Account(conn, RequestBytes).Admit(10, named("default"), false); !errors.Is(err, ErrCrowded) {
			t.Errorf("a put gets %v", err)
		}
		renewal := n.Account(conn, RequestBytes)
		if err := errors.Join(renewal.Arrive(true), renewal.Admit(10, named("default"), true), renewal.Wait(t.Context(), 100)); err != nil {
			t.Errorf("a renewal gets %v", err)
		}
	})
}

// Streams get memory in order of arrival, any size fits by itself, and a call gives up.
func TestWaitingIsFair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(size, 1)
		first := n.Force(mib)
		var order []int
		var streams sync.WaitGroup
		for _, cost := range []int{size, 2 * mib} {
			streams.Go(func() {
				a := n.Account(nil, 0)
				defer a.Close()
				if a.Persist(); a.Wait(t.Context(), cost) == nil {
					order = append(order, cost)
				}
			})
			synctest.Wait()
		}
		call := n.Account(nil, 0)
		if light, heavy := call.Wait(t.Context(), lightResponse), call.Wait(t.Context(), mib); light != nil || !errors.Is(heavy, ErrOverloaded) {
			t.Errorf("a small response gets %v, and a large one %v", light, heavy)
		}
		first.Release()
		if streams.Wait(); len(order) != 2 || order[0] != size {
			t.Errorf("the order is %v", order)
		}
		wantIdle(t, n)
	})
}

// Only a stalled client is disconnected, and only while others wait.
func TestTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(size, 1)
		hold := n.Force(size)
		var cuts atomic.Int64
		stalled := n.Transfer(func() { cuts.Add(1) })
		steady := n.Transfer(func() { t.Error("a steady client was disconnected") })
		stalled.Begin()
		steady.Begin()
		busy := n.Accept(0, func() { t.Error("a connection that sends other messages was closed") })
		queued := busy.Transfer()
		defer queued.Close()
		queued.Begin()
		read := func(seconds int) {
			for range 2 * seconds {
				steady.Moved(PieceBytes)
				busy.Sent(PieceBytes)
				<-time.After(stallTime / 2)
			}
		}
		if read(5); cuts.Load() != 0 {
			t.Error("nobody needed the memory")
		}
		waited := make(chan error)
		go func() { waited <- n.Account(nil, 0).Wait(t.Context(), mib) }()
		read(2)
		stalled.Close()
		steady.Close()
		if hold.Release(); cuts.Load() == 0 || <-waited != nil {
			t.Error("the stalled client has kept its memory")
		}
	})
}

// A discount is earned only while others wait, and is lost by a large result or by time.
func TestEstimate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(size, 1)
		observe := func(cost int, delayed bool, want int) {
			t.Helper()
			n.Keys.Cost(8 * mib)
			if n.Observe(&n.Keys, 8*mib, cost, delayed); n.Keys.Cost(8*mib) != want {
				t.Errorf("the estimate is %d, want %d", n.Keys.Cost(8*mib), want)
			}
		}
		observe(100, false, 8*mib)
		observe(100, true, 4*mib)
		observe(100, true, 2*mib)
		observe(3*mib, true, 8*mib)
		observe(100, true, 4*mib)
		observe(100, true, 3*mib)
		<-time.After(2 * time.Second)
		observe(100, false, 8*mib)
	})
}
