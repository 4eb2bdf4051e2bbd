package conclave

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

func changed(key string, revision int64) *conclavev1.KVEvent {
	return &conclavev1.KVEvent{
		Type: conclavev1.KVEvent_TYPE_PUT,
		Kv:   &conclavev1.KeyValue{Key: key, ModRevision: revision},
	}
}

// watchStep is what one attempt of a watch receives.
type watchStep struct {
	from     int64 // the start revision that it must request
	messages []*conclavev1.WatchResponse
	end      error
}

// brokenWatch ends in every possible way, once in the middle of a transaction.
var brokenWatch = []watchStep{
	{0, []*conclavev1.WatchResponse{{Revision: 10}}, refused(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)},
	{11, []*conclavev1.WatchResponse{
		{Revision: 10},
		{Revision: 12, Events: []*conclavev1.KVEvent{changed("a", 11), changed("b", 12)}},
		// The first part of revision 13.
		{Revision: 12, Events: []*conclavev1.KVEvent{changed("c", 13), changed("d", 13)}},
	}, connect.NewError(connect.CodeUnavailable, errors.New("gone"))},
	{13, []*conclavev1.WatchResponse{
		{Revision: 12},
		{Revision: 12, Events: []*conclavev1.KVEvent{changed("c", 13), changed("d", 13)}},
		{Revision: 13, Events: []*conclavev1.KVEvent{changed("e", 13)}},
	}, refusal(connect.CodeAborted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_RESYNC, Revision: 20})},
	{14, []*conclavev1.WatchResponse{{Revision: 14, Events: []*conclavev1.KVEvent{changed("f", 14)}}}, nil},
	{15, nil, refusal(connect.CodeOutOfRange, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_COMPACTED, Revision: 30})},
}

// playWatch runs the next step.
func playWatch(t *testing.T, opened *atomic.Int32, req *conclavev1.WatchRequest, tell func(*conclavev1.WatchResponse) error) error {
	now := brokenWatch[opened.Add(1)-1]
	if req.GetProgressEvery().AsDuration() <= 0 {
		t.Error("the watch requests no bookmarks, so it cannot resume after an idle time and a compaction")
	}
	if req.GetStartRevision() != now.from {
		t.Errorf("attempt %d starts at %d, want %d", opened.Load(), req.GetStartRevision(), now.from)
	}
	for _, m := range now.messages {
		if err := tell(m); err != nil {
			return err
		}
	}
	return now.end
}

// checkResumed checks that events have no gaps and no repetitions.
func checkResumed(t *testing.T, c *Client) {
	t.Helper()
	var told []string
	var failed error
	for event, err := range c.watchIn(t.Context(), new(historyID), "", WithPrefix()) {
		if failed = err; err == nil {
			told = append(told, event.KV.Key)
		}
	}
	if diff := cmp.Diff([]string{"a", "b", "c", "d", "e", "f"}, told); diff != "" {
		t.Error(diff)
	}
	e, ok := errors.AsType[*Error](failed)
	if !ok || !errors.Is(failed, ErrCompacted) || e.Revision != 30 {
		t.Errorf("it ended with %v", failed)
	}
}

// A watch with its own stream, because the node knows no other.
func TestWatchResumes(t *testing.T) {
	var opened atomic.Int32
	node := &fakeNode{watch: func(req *conclavev1.WatchRequest, stream *connect.ServerStream[conclavev1.WatchResponse]) error {
		return playWatch(t, &opened, req, stream.Send)
	}}
	checkResumed(t, dial(t, []string{node.serve(t)}))
}

// A watch on a shared stream that breaks, or on which only this watch ends.
func TestSharedWatchResumes(t *testing.T) {
	for _, alone := range []bool{false, true} {
		var opened atomic.Int32
		pipe := &fakePipe{watch: func(_ context.Context, stream *watchesStream) error {
			for {
				request, err := stream.Receive()
				if err != nil {
					return err
				}
				for _, call := range request.GetCalls() {
					if call.GetWatch() == nil {
						continue
					}
					end := playWatch(t, &opened, call.GetWatch(), func(m *conclavev1.WatchResponse) error {
						return stream.Send(watchTold(call.GetWatchId(), m, nil))
					})
					if e := fault.From(end); !alone || end == nil || e.Cause != nil {
						return end
					} else if err := stream.Send(watchTold(call.GetWatchId(), nil, end)); err != nil {
						return err
					}
				}
			}
		}}
		checkResumed(t, dial(t, []string{servePipe(t, pipe, &fakeNode{}, true)}))
	}
}

// watchTold is a message to one watch.
func watchTold(id uint64, m *conclavev1.WatchResponse, end error) *conclavev1.WatchManyResponse {
	news := &conclavev1.WatchNews{WatchIds: []uint64{77, id}} // nobody has the first
	if end != nil {
		failure, _ := errors.AsType[*connect.Error](end)
		info, _ := failure.Details()[0].Value()
		news.Error = &conclavev1.CallError{Code: uint32(failure.Code()), Message: "no", Info: info.(*conclavev1.ErrorInfo)}
	} else {
		news.Response, _ = proto.Marshal(m)
	}
	return &conclavev1.WatchManyResponse{News: []*conclavev1.WatchNews{news}}
}

// Over HTTP/1.1, no ping finds the silence.
func TestSilentWatchIsOpenedAgain(t *testing.T) {
	testtier.Slow(t)
	over := make(chan struct{})
	defer close(over)
	var streams atomic.Int64
	node := &fakeNode{watch: func(_ *conclavev1.WatchRequest, stream *connect.ServerStream[conclavev1.WatchResponse]) error {
		err := stream.Send(&conclavev1.WatchResponse{Revision: streams.Add(1)})
		<-over
		return err
	}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for event, err := range dial(t, []string{node.serve(t)}, WithoutPipeline()).Watch(ctx, "k", FromRevision(1), WithProgress(time.Second)) {
		if err != nil {
			t.Fatal(err)
		}
		if event.Revision == 2 {
			return
		}
	}
}
