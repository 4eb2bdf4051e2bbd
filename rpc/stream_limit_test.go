package rpc_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
)

// opened returns nil once a stream has its first message, or else its error.
func opened[M any](stream *connect.ServerStreamForClient[M], err error) error {
	if err != nil || stream.Receive() {
		return err
	}
	return stream.Err()
}

func (s *site) newLease() int64 {
	id := s.ok("LeaseService/GrantLease", `{"ttl":"600s"}`)["leaseId"]
	return testkit.Value(strconv.ParseInt(fmt.Sprint(id), 10, 64))(s.t)
}

// attach opens a presence stream over HTTP/1.
func (s *site) attach(ctx context.Context, lease int64, index uint32, number uint64) error {
	return opened(conclavev1connect.NewLeaseServiceClient(s.client, s.url).WatchLease(ctx, &conclavev1.WatchLeaseRequest{
		LeaseId: lease, Presence: &conclavev1.Presence{Id: 1, Index: index, Number: number, ReleaseOnDisconnect: durationpb.New(time.Minute)},
	}))
}

// wantOverloaded requires an error that tells a client to pause, and an operator what to do.
func wantOverloaded(t *testing.T, err error, remedy string) {
	t.Helper()
	failure, ok := errors.AsType[*connect.Error](err)
	if !ok || !strings.Contains(failure.Message(), remedy) || len(failure.Details()) != 1 {
		t.Fatalf("got %v, want an error that mentions %q", err, remedy)
	}
	info := testkit.Value(failure.Details()[0].Value())(t).(*conclavev1.ErrorInfo)
	if info.GetReason() != conclavev1.ErrorReason_ERROR_REASON_OVERLOADED || info.GetRetryAfter().AsDuration() <= 0 {
		t.Fatalf("the details are %v", info)
	}
}

// Sessions that have had a stream may use the reserve. A rejection does not disconnect a session.
func TestPresenceStreamsAreLimited(t *testing.T) {
	shares := smallBudget()
	s, ctx := serveWithin(t, newSite(t).node, shares), within(t)
	first, second, third := s.newLease(), s.newLease(), s.newLease()
	testkit.Must(t, errors.Join(s.attach(ctx, first, 0, 1), s.attach(ctx, second, 0, 1)))
	free := fill(&shares.Open, "default")
	wantOverloaded(t, s.attach(ctx, third, 0, 1), "--memory-limit")
	testkit.Must(t, errors.Join(s.attach(ctx, first, 1, 1), s.attach(ctx, second, 1, 1)))
	reserve := shares.Open.Force(shares.Open.Size())
	for index := range uint32(2) {
		wantOverloaded(t, s.attach(ctx, first, index, 2), "streams")
	}
	if renewal := s.ok("LeaseService/RenewLease", fmt.Sprintf(`{"lease_id":"%d"}`, first)); renewal["disconnected"] != nil {
		t.Errorf("after its streams were rejected, the session's renewal is %v", renewal)
	}
	reserve.Release()
	free()
	testkit.Eventually(t, patience, func(context.Context) error { return s.attach(ctx, third, 0, 2) })
}

// All kinds of watches share the memory for what stays open, which calls do not need.
func TestWatchesAreLimited(t *testing.T) {
	shares := smallBudget()
	s, ctx := serveWithin(t, newSite(t).node, shares), within(t)
	lease := s.newLease()
	kinds := []func(context.Context) error{
		func(ctx context.Context) error {
			return opened(conclavev1connect.NewWatchServiceClient(s.client, s.url).Watch(ctx, &conclavev1.WatchRequest{Span: &conclavev1.Span{Key: "k"}}))
		},
		func(ctx context.Context) error {
			return opened(conclavev1connect.NewElectionServiceClient(s.client, s.url).ObserveElection(ctx, &conclavev1.ObserveElectionRequest{Name: "e"}))
		},
		func(ctx context.Context) error {
			return opened(conclavev1connect.NewRegistryServiceClient(s.client, s.url).WatchInstances(ctx, &conclavev1.WatchInstancesRequest{Service: "web"}))
		},
		func(ctx context.Context) error {
			return opened(conclavev1connect.NewLeaseServiceClient(s.client, s.url).WatchLease(ctx, &conclavev1.WatchLeaseRequest{LeaseId: lease}))
		},
	}
	free := fill(&shares.Open, "default")
	for _, rejected := range kinds {
		wantOverloaded(t, rejected(ctx), "--memory-limit")
	}
	s.ok("KVService/Put", `{"key":"k"}`)
	free()
	open, end := context.WithCancel(ctx)
	for _, admitted := range kinds {
		testkit.Must(t, admitted(open))
	}
	end()
	wantIdle(t, shares)
}

// The SDK multiplexes its watches. One beyond the limit waits for room, and misses no change.
func TestMultiplexedWatchesAreLimited(t *testing.T) {
	shares := smallBudget()
	s, ctx := serveWithin(t, newSite(t).node, shares), within(t)
	c := testkit.Value(conclave.Dial(ctx, []string{s.url}))(t)
	defer c.Close()
	revision := testkit.Value(c.Put(ctx, "k", "v"))(t)
	ended := time.AfterFunc(300*time.Millisecond, fill(&shares.Open, "default"))
	for event, err := range c.Watch(ctx, "k", conclave.FromRevision(revision)) {
		if early := ended.Stop(); early || err != nil {
			t.Errorf("got %+v, %v; the budget was still full: %t", event, err, early)
		}
		return
	}
	t.Error("the watch has ended without a change")
}

func accept(shares *budget.Node, connections int) {
	for range connections {
		shares.Accept(0, func() {})
	}
}

// Streams leave some connections for renewals and releases.
func TestStreamsLeaveConnections(t *testing.T) {
	shares := budget.New(budget.DefaultBytes, 100)
	s, ctx := serveWithin(t, newSite(t).node, shares), within(t)
	lease := s.newLease()
	testkit.Must(t, s.attach(ctx, lease, 0, 1))
	accept(shares, 85)
	wantOverloaded(t, s.attach(ctx, s.newLease(), 0, 1), "connections")
	wantOverloaded(t, opened(conclavev1connect.NewLeaseServiceClient(s.client, s.url).WatchLease(ctx, &conclavev1.WatchLeaseRequest{LeaseId: lease})), "connections")
	testkit.Must(t, s.attach(ctx, lease, 1, 1))
	accept(shares, 10)
	wantOverloaded(t, s.attach(ctx, lease, 1, 2), "connections")
	s.ok("LeaseService/RenewLease", fmt.Sprintf(`{"lease_id":"%d"}`, lease))
}

// A call gives up its connection only if it would block, and a waiter keeps its position.
func TestWaitsLeaveConnections(t *testing.T) {
	shares := budget.New(budget.DefaultBytes, 100)
	accept(shares, 85)
	s := serveWithin(t, newSite(t).node, shares)
	acquire := func(lease int64) string {
		return fmt.Sprintf(`{"name":"m","lease_id":"%d","wait":"60s","request_id":{"client":"c%[1]d","sequence":"1"}}`, lease)
	}
	holder, waiter := s.newLease(), s.newLease()
	s.ok("MutexService/AcquireMutex", acquire(holder))
	s.ok("QueueService/Enqueue", `{"queue":"q","dedup_id":"j"}`)
	for _, wait := range [][3]string{
		{"MutexService/AcquireMutex", acquire(waiter), "OUTCOME_UNKNOWN"},
		{"JobService/WaitJob", `{"queue":"q","dedup_id":"j","wait":"60s"}`, "OVERLOADED"},
		{"WatchService/PollWatch", `{"span":{"key":"k"},"wait":"60s"}`, "OVERLOADED"},
		{"ElectionService/GetElection", `{"name":"e","wait":"60s"}`, "OVERLOADED"},
	} {
		res := testkit.Value(s.client.Post(s.url+"/conclave.v1."+wait[0], "application/json", strings.NewReader(wait[1])))(t)
		body := string(testkit.Value(io.ReadAll(res.Body))(t))
		if testkit.Must(t, res.Body.Close()); !res.Close || !strings.Contains(body, wait[2]) || !strings.Contains(body, "limit of connections") {
			t.Errorf("%s: got %s, and the connection is closed: %t; want %s", wait[0], body, res.Close, wait[2])
		}
	}
	s.ok("LeaseService/RevokeLease", fmt.Sprintf(`{"lease_id":"%d"}`, holder))
	s.ok("MutexService/AcquireMutex", acquire(waiter))
}
