package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

var allKeys = &conclavev1.Span{Extent: &conclavev1.Span_Prefix{Prefix: true}}

// watching runs a watch and hands its messages on.
func watching(ctx context.Context, c *core, req *conclavev1.WatchRequest) (<-chan *conclavev1.WatchResponse, <-chan error) {
	messages, ended := make(chan *conclavev1.WatchResponse, 100), make(chan error, 1)
	go func() {
		ended <- watchHandler{c}.watch(ctx, req, func(m proto.Message) error {
			messages <- m.ProtoReflect().Interface().(*conclavev1.WatchResponse)
			return nil
		})
	}()
	return messages, ended
}

func TestWatchFromNow(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := newFake()
		for range 3 {
			f.publish(put("old", "x"))
		}
		ctx, cancel := context.WithCancel(t.Context())
		messages, ended := watching(ctx, c, &conclavev1.WatchRequest{Span: allKeys})
		if first := <-messages; first.GetRevision() != 3 || len(first.GetEvents()) != 0 {
			t.Errorf("the first message is %v, want the revision to start from", first)
		}
		synctest.Wait()
		f.publish(put("a", "1"), put("b", "2"))
		if m := <-messages; m.GetRevision() != 4 || len(m.GetEvents()) != 2 || m.GetEvents()[1].GetKv().GetKey() != "b" {
			t.Errorf("change: %v", m)
		}
		cancel()
		if err := <-ended; apierror.Connect(err).Code().String() != "canceled" {
			t.Errorf("ended with %v", err)
		}
	})
}

// A watch from now asks the cluster what now is: this node may be behind what
// the caller has seen elsewhere.
func TestWatchFromNowIsLinearizable(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := newFake()
		f.publish(put("a", "1"))
		f.query = func(_ context.Context, read api.ReadOptions, _ *queryv1.Query) (*queryv1.Answer, error) {
			if read.Serializable {
				t.Error("now was read from this node's state alone")
			}
			f.publish(put("b", "2")) // what was acknowledged elsewhere arrives
			return &queryv1.Answer{Revision: 2}, nil
		}
		messages, _ := watching(t.Context(), c, &conclavev1.WatchRequest{Span: allKeys})
		if first := <-messages; first.GetRevision() != 2 {
			t.Errorf("starts after %d, want 2", first.GetRevision())
		}
	})
}

func TestWatchProgress(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := newFake()
		f.publish(put("a", "0"))
		messages, _ := watching(t.Context(), c, &conclavev1.WatchRequest{
			Span: &conclavev1.Span{Key: "a"}, ProgressEvery: durationpb.New(time.Minute),
		})
		<-messages
		synctest.Wait()
		f.publish(put("b", "1")) // another key
		began := time.Now()
		if m := <-messages; m.GetRevision() != 2 || len(m.GetEvents()) != 0 || time.Since(began) != time.Minute {
			t.Errorf("bookmark %v after %v", m, time.Since(began))
		}
		f.publish(put("a", "2"))
		if m := <-messages; m.GetRevision() != 3 || len(m.GetEvents()) != 1 {
			t.Errorf("change: %v", m)
		}
	})
}

func TestWatchEnds(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := newFake()
		f.publish(put("a", "1"))
		_, ended := watching(t.Context(), c, &conclavev1.WatchRequest{Span: allKeys, StartRevision: 1})
		err := <-ended
		if reasonOf(err) != "COMPACTED" || apierror.From(err).Info.GetRevision() != 2 {
			t.Errorf("ended with %v", err)
		}
		_, ended = watching(t.Context(), c, &conclavev1.WatchRequest{Span: allKeys})
		synctest.Wait()
		f.feed.Close()
		if err := <-ended; reasonOf(err) != "SHUTTING_DOWN" {
			t.Errorf("ended with %v", err)
		}
	})
}

func TestWatchFromTheFuture(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := newFake()
		f.publish(put("a", "1"))
		messages, _ := watching(t.Context(), c, &conclavev1.WatchRequest{Span: allKeys, StartRevision: 4})
		if first := <-messages; first.GetRevision() != 1 {
			t.Errorf("says that %d has been told, and it has not happened", first.GetRevision())
		}
		synctest.Wait()
		for range 3 {
			f.publish(put("a", "x"))
		}
		if m := <-messages; m.GetRevision() != 4 || len(m.GetEvents()) != 1 {
			t.Errorf("%v, want the change of revision 4 alone", m)
		}
	})
}

func TestPollWatch(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		f, c, drain := newFake()
		poll := func(start int64, wait time.Duration) (*conclavev1.PollWatchResponse, error) {
			return watchHandler{c}.PollWatch(t.Context(), &conclavev1.PollWatchRequest{
				Span: allKeys, StartRevision: start, Wait: durationpb.New(wait),
			})
		}
		f.publish(put("a", "1"))
		f.publish(put("a", "2"))
		now, err := poll(0, 0)
		if err != nil || len(now.GetEvents()) != 0 || now.GetNextRevision() != 3 {
			t.Fatalf("now: %v, %v", now, err)
		}
		past, err := poll(2, 0)
		if err != nil || len(past.GetEvents()) != 1 || past.GetNextRevision() != 3 {
			t.Fatalf("past: %v, %v", past, err)
		}
		began := time.Now()
		none, err := poll(3, time.Minute)
		if err != nil || len(none.GetEvents()) != 0 || none.GetNextRevision() != 3 || time.Since(began) != time.Minute {
			t.Fatalf("no news: %v, %v after %v", none, err, time.Since(began))
		}
		time.AfterFunc(time.Second, func() { f.publish(put("b", "3")) })
		news, err := poll(none.GetNextRevision(), time.Minute)
		if err != nil || len(news.GetEvents()) != 1 || news.GetNextRevision() != 4 {
			t.Fatalf("news: %v, %v", news, err)
		}
		time.AfterFunc(time.Second, drain)
		if _, err := poll(4, time.Minute); reasonOf(err) != "SHUTTING_DOWN" {
			t.Errorf("drained: %v", err)
		}
	})
}
