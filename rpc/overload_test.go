package rpc_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/statemachine/store"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// What the clients of the test send, each as fast as it can: 400 MiB in all.
const (
	floodClients = 24
	floodCalls   = 16
	floodBytes   = 16 << 10
)

// floodMessages returns the number of messages per client. The race detector, which -short comes with,
// is so slow on the full flood that accepted calls reach their timeout.
func floodMessages() int {
	if testing.Short() {
		return 8
	}
	return 64
}

// flood is what became of calls.
type flood struct {
	mu                sync.Mutex
	accepted, refused []time.Duration
	otherwise         []*conclavev1.CallError
	late              int // accepted, and not known to be done in the time that a call has
	withoutRetry      int
	ended             []error // of streams with unanswered calls
}

func (f *flood) note(reply *conclavev1.Reply, took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info := reply.GetError().GetInfo()
	switch {
	case reply.GetError() == nil:
		f.accepted = append(f.accepted, took)
	case info.GetReason() == conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN:
		f.late++
	case info.GetReason() != conclavev1.ErrorReason_ERROR_REASON_OVERLOADED:
		f.otherwise = append(f.otherwise, reply.GetError())
	default:
		f.refused = append(f.refused, took)
		if info.GetRetryAfter().AsDuration() <= 0 {
			f.withoutRetry++
		}
	}
}

// Clients send far more than a node can do. Memory stays bounded; what is accepted
// is done soon, the rest is refused at once, with a reason and when to come again;
// and afterwards all is as it was.
func TestOverload(t *testing.T) {
	testtier.Slow(t)
	simtest.Real(t)
	t.Run("latency", func(t *testing.T) {
		testtier.Timed(t)
		f := serveWithin(t, newSite(t).node, smallBudget()).flood()
		slowest, middle := f.accepted[len(f.accepted)*99/100], f.refused[len(f.refused)/2]
		t.Logf("%d accepted, 99 of 100 in %v; %d late; %d refused, half of them in %v",
			len(f.accepted), slowest, f.late, len(f.refused), middle)
		// Clients and node share few processors here, and a call's time begins before
		// it is sent. Under the race detector, which -short comes with, all is slow.
		if !testing.Short() && (f.late > 0 || slowest > 3*time.Second || middle > 500*time.Millisecond) {
			t.Error("that is late")
		}
	})
	t.Run("memory", withExactCollector(func(t *testing.T) { // separately, because the measurement slows the node
		s := serveWithin(t, newSite(t).node, smallBudget())
		growth := sync.OnceValue(watchHeap())
		defer growth()
		s.flood()
		grown := growth()
		t.Logf("the live heap grew by %+v MiB", grown)
		// With the default GOGC, 100 MiB of live objects take 200 MiB of heap. Storage has room for
		// two memtables of the state and two of the Raft log, and the smaller ones before them.
		const logMemTableBytes = 32 << 20
		if grown.other > 100 || grown.storage > 3*(store.DefaultMemTableBytes+logMemTableBytes)>>20 {
			t.Error("that exceeds the limit")
		}
	}))
}

// flood overloads the node, and checks that every call gets a response and that the node recovers.
func (s *site) flood() *flood {
	s.t.Helper()
	f := &flood{}
	var clients sync.WaitGroup
	for client := range floodClients {
		stream := s.upgraded().stream
		clients.Go(func() { f.run(stream, client) })
	}
	clients.Wait()

	slices.Sort(f.accepted)
	slices.Sort(f.refused)
	if len(f.accepted) <= f.late || len(f.refused) == 0 || len(f.otherwise) > 0 || len(f.ended) > 0 || f.withoutRetry > 0 {
		s.t.Fatalf("%d accepted, %d late, %d refused, %d of them without a time, others %v, ended streams %v",
			len(f.accepted), f.late, len(f.refused), f.withoutRetry, f.otherwise, f.ended)
	}
	s.hasAllRoom(256)
	return f
}

// hasAllRoom sends as many calls as may be in progress at a time, until all are
// accepted: what the last ones took is given back right after their answers.
func (s *site) hasAllRoom(count uint64) {
	s.t.Helper()
	ctx := within(s.t)
	for first := uint64(1); ; first += count {
		p := s.upgraded()
		var calls []*conclavev1.Call
		for id := first; id < first+count; id++ {
			calls = append(calls, put(id, "after"))
		}
		p.send(calls...)
		refused := false
		for id := first; id < first+count; id++ {
			refused = p.reply(id).GetError() != nil || refused
		}
		if !refused {
			return
		}
		if ctx.Err() != nil {
			s.t.Fatal("not all room is there again")
		}
	}
}

// run sends all that a client has to send, and hears of it.
func (f *flood) run(stream line, client int) {
	var mu sync.Mutex
	sent := make(map[uint64]time.Time)
	go func() {
		for message := range floodMessages() {
			var calls []*conclavev1.Call
			mu.Lock()
			for i := range floodCalls {
				id := uint64(message*floodCalls + i)
				value := &conclavev1.Value{Kind: &conclavev1.Value_Bytes{Bytes: make([]byte, floodBytes)}}
				calls = append(calls, call(id, conclavev1.Procedure_PROCEDURE_KV_PUT,
					&conclavev1.PutRequest{Key: fmt.Sprint(client), Value: value}))
				sent[id] = time.Now()
			}
			mu.Unlock()
			if stream.Send(&conclavev1.PipelineRequest{Calls: calls}) != nil {
				return
			}
		}
	}()
	for answered := 0; answered < floodMessages()*floodCalls; {
		response, err := stream.Receive()
		if err != nil {
			f.mu.Lock()
			f.ended = append(f.ended, err)
			f.mu.Unlock()
			return
		}
		for _, reply := range response.GetReplies() {
			mu.Lock()
			began := sent[reply.GetCallId()]
			mu.Unlock()
			f.note(reply, time.Since(began))
			answered++
		}
	}
}

// At a node that is full, calls are rejected at once, but renewals and releases pass.
func TestFullNodeServesHolders(t *testing.T) {
	shares := smallBudget()
	s := serveWithin(t, newSite(t).node, shares)
	freeOpen, freeCalls := fill(&shares.Open, "default"), fill(&shares.Calls, "default")
	s.refused("KVService/Get", `{"key":"k"}`, "resource_exhausted", "OVERLOADED")
	s.refused("KVService/Txn", `{}`, "resource_exhausted", "OVERLOADED")
	s.refused("LeaseService/RenewLease", `{"lease_id":"1"}`, "not_found", "LEASE_NOT_FOUND") // not OVERLOADED
	const claim = `{"queue":"q","job_id":"1","receipt":"1"}`
	s.refused("QueueService/BuryJob", claim, "not_found", "JOB_NOT_FOUND")
	for _, op := range []string{`"ack_job":` + claim, `"nack_job":` + claim, `"resign":{"name":"e","term":"1"}`, `"release_locks":{"holds":[{"name":"m","token":"1"}]}`} {
		s.ok("KVService/Txn", `{"success":[{"txn":{"failure":[{`+op+`}]}}]}`)
	}
	p := s.upgraded()
	resign := &conclavev1.TxnOp{Op: &conclavev1.TxnOp_Resign{Resign: &conclavev1.ResignRequest{Name: "e", Term: 1}}}
	p.send(put(1, "k"), call(2, conclavev1.Procedure_PROCEDURE_LEASE_RENEW_LEASE, &conclavev1.RenewLeaseRequest{LeaseId: 1}),
		call(3, conclavev1.Procedure_PROCEDURE_KV_TXN, &conclavev1.TxnRequest{Failure: []*conclavev1.TxnOp{resign}}))
	for id, want := range map[uint64]conclavev1.ErrorReason{1: conclavev1.ErrorReason_ERROR_REASON_OVERLOADED, 2: conclavev1.ErrorReason_ERROR_REASON_LEASE_NOT_FOUND, 3: 0} {
		if failure := p.reply(id).GetError(); failure.GetInfo().GetReason() != want {
			t.Errorf("call %d gets %v, want %v", id, failure, want)
		}
	}
	freeOpen()
	freeCalls()
	s.ok("KVService/Put", `{"key":"k"}`)
	wantIdle(t, shares)
}

// A call that must wait needs memory for that, and keeps its position if there is none. One that need not wait succeeds.
func TestWaitsAreBounded(t *testing.T) {
	shares := smallBudget()
	s := serveWithin(t, newSite(t).node, shares)
	free := fill(&shares.Open, "default")
	p := s.upgraded()
	acquire := func(id uint64) *conclavev1.Call {
		return call(id, conclavev1.Procedure_PROCEDURE_MUTEX_ACQUIRE_MUTEX, &conclavev1.AcquireMutexRequest{Name: "m", LeaseId: s.newLease(), WaitForever: true})
	}
	p.send(acquire(1))
	p.ok(1, &conclavev1.AcquireMutexResponse{})
	p.send(acquire(2), call(3, conclavev1.Procedure_PROCEDURE_WATCH_POLL_WATCH, &conclavev1.PollWatchRequest{Span: &conclavev1.Span{Key: "k"}, Wait: durationpb.New(time.Minute)}))
	for id, want := range map[uint64]conclavev1.ErrorReason{2: conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN, 3: conclavev1.ErrorReason_ERROR_REASON_OVERLOADED} {
		if failure := p.reply(id).GetError(); failure.GetInfo().GetReason() != want || !strings.Contains(failure.GetMessage(), "--memory-limit") {
			t.Errorf("call %d gets %v, want %v", id, failure, want)
		}
	}
	s.refused("WatchService/PollWatch", `{"span":{"key":"k"},"wait":"60s"}`, "resource_exhausted", "OVERLOADED")
	free()
	wantIdle(t, shares)
}
