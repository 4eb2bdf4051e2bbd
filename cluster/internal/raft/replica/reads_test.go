package replica

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
)

// Reads that arrive while a ReadIndex is in flight share the next one, which begins
// after them. Promise D2, guarantee K2
func TestReadsShareAnIndex(t *testing.T) {
	began, finish := make(chan int, 10), make(chan bool)
	count := 0
	r := newReads(func(ctx context.Context, _, _ <-chan struct{}) bool {
		count++
		began <- count
		select {
		case ok := <-finish:
			return ok
		case <-ctx.Done():
			return false
		}
	}, func() <-chan struct{} { return nil })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var readers sync.WaitGroup

	first := make(chan error, 1)
	readers.Go(func() { first <- r.wait(ctx) })
	<-began
	joined := make(chan error, 20)
	for range 20 {
		readers.Go(func() { joined <- r.wait(ctx) })
	}
	r.joined(20)
	finish <- true
	if err := <-first; err != nil {
		t.Error(err)
	}
	if len(joined) != 0 {
		t.Error("a read was served by a ReadIndex that began before it")
	}
	<-began
	finish <- false // Raft dropped it
	if n := <-began; n != 3 {
		t.Errorf("ReadIndex number %d, want 3", n)
	}
	finish <- true
	readers.Wait()
	for range 20 {
		if err := <-joined; err != nil {
			t.Error(err)
		}
	}
}

// A read ends with its context. If it ran the ReadIndex, another one takes over. No
// ReadIndex runs if all reads gave up, and the next read starts one again.
func TestReadGivesUp(t *testing.T) {
	asked, answer := make(chan struct{}, 10), make(chan bool)
	r := newReads(func(ctx context.Context, _, _ <-chan struct{}) bool {
		asked <- struct{}{}
		select {
		case ok := <-answer:
			return ok
		case <-ctx.Done():
			return false
		}
	}, func() <-chan struct{} { return nil })
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.wait(over); !errors.Is(err, api.ErrUnavailable) || len(asked) != 0 {
		t.Errorf("a read without time: %v, asked %d times", err, len(asked))
	}

	ctx, cancel := context.WithCancel(t.Context())
	read := func(ctx context.Context) <-chan error {
		ended := make(chan error, 1)
		go func() { ended <- r.wait(ctx) }()
		return ended
	}
	first := read(ctx)
	<-asked
	second, third := read(ctx), read(t.Context())
	r.joined(2)
	cancel()
	for _, ended := range []<-chan error{first, second} {
		if err := <-ended; !errors.Is(err, api.ErrUnavailable) {
			t.Errorf("a read that was given up: %v", err)
		}
	}
	<-asked // the third, now alone
	answer <- true
	if err := <-third; err != nil {
		t.Error(err)
	}

	fourth := read(t.Context())
	<-asked
	answer <- true
	if err := <-fourth; err != nil {
		t.Error(err)
	}
}

// joined returns when n reads wait for the next ReadIndex.
func (r *reads) joined(n int) {
	for {
		r.mu.Lock()
		members := r.mu.waiting.members
		r.mu.Unlock()
		if members == n {
			return
		}
		runtime.Gosched()
	}
}

// With a network, a read starts its own ReadIndex while others are in flight. Only that one or a later one
// ends it. Promise D2
func TestReadIndexesOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := make(chan chan struct{}, 10) // closing what it delivers answers that ReadIndex
		r := newReads(func(_ context.Context, _, covered <-chan struct{}) bool {
			answer := make(chan struct{})
			began <- answer
			select {
			case <-answer:
				return true
			case <-covered:
				return false
			}
		}, func() <-chan struct{} { return nil })
		var (
			ended   atomic.Int32
			answers []chan struct{}
			reading sync.WaitGroup
		)
		t.Cleanup(reading.Wait)
		read := func() {
			reading.Go(func() {
				if err := r.wait(t.Context()); err != nil {
					t.Error(err)
				}
				ended.Add(1)
			})
			synctest.Wait()
			for len(began) > 0 {
				answers = append(answers, <-began)
			}
		}
		answer := func(i int, wantEnded int32) {
			t.Helper()
			close(answers[i])
			if synctest.Wait(); ended.Load() != wantEnded {
				t.Fatalf("%d reads ended after ReadIndex %d, want %d", ended.Load(), i, wantEnded)
			}
		}
		read()
		<-time.After(20 * time.Millisecond)
		answer(0, 1)

		for range 8 {
			read()
		}
		if len(answers) != 6 {
			t.Fatalf("a burst started %d ReadIndex requests, want 5", len(answers)-1)
		}
		<-time.After(time.Millisecond) // the last three share one, when its turn has come
		answers = append(answers, <-began)
		<-time.After(20 * time.Millisecond)
		answer(1, 2)
		answer(4, 5) // the responses to 2 and 3 are lost
		answer(5, 6)
		answer(6, 9)
	})
}
