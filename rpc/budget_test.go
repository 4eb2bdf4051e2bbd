package rpc_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/rpc"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// smallBudget is about that of the least memory limit.
func smallBudget() *budget.Node { return budget.New(40<<20, 10_000) }

// fill takes all of a part of a budget, so that a namespace has no reserve either. It returns a function that frees it.
func fill(part *budget.Budget, namespace string) (free func()) {
	var claims []budget.Claim
	for bytes := 1 << 20; bytes >= 64; {
		if claim, ok := part.ReserveFor(bytes, func() string { return namespace }); ok {
			claims = append(claims, claim)
		} else {
			bytes /= 2
		}
	}
	return func() {
		for _, claim := range claims {
			claim.Release()
		}
	}
}

func wantIdle(t *testing.T, shares *budget.Node) {
	t.Helper()
	testkit.Eventually(t, patience, func(context.Context) error {
		if open, calls, messages := shares.Used(); open != 0 || calls != 0 || messages != 0 {
			return fmt.Errorf("%d bytes of what is open, %d of calls and %d of messages remain", open, calls, messages)
		}
		return nil
	})
}

// stalled opens a connection that sends something and reads nothing.
func (s *site) stalled(sent string) net.Conn {
	conn := testkit.Value(net.Dial("tcp", strings.TrimPrefix(s.url, "http://")))(s.t)
	s.t.Cleanup(func() { _ = conn.Close() })
	testkit.Value(io.WriteString(conn, sent))(s.t)
	return conn
}

// overPipeline returns what a client sends to make a call so many times over a pipeline.
func overPipeline(times int, procedure, request string) string {
	sent := []byte("GET /conclave.v1.PipelineService/Pipeline HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: conclave-pipeline-json\r\n\r\n")
	for id := range times {
		message := fmt.Sprintf(`{"calls":[{"callId":%d,"procedure":"/conclave.v1.%s","request":%s}]}`, id+1, procedure, request)
		sent = append(binary.BigEndian.AppendUint32(append(sent, 0), uint32(len(message))), message...)
	}
	return string(sent)
}

// Clients that stall cannot starve another, and however they end, the budget is free again.
func TestBudgetIsReturned(t *testing.T) {
	testtier.Slow(t)
	simtest.Real(t)
	node, all := newSite(t), `{"span":{"key":"k","prefix":true}}`
	for i := range 12 {
		node.ok("KVService/Put", fmt.Sprintf(`{"key":"k%d","value":{"text":%q}}`, i, strings.Repeat("v", 1<<20)))
	}
	reads := `{"success":[{"range":` + all + `}]}`
	post := func(procedure string, length int, body string) string {
		return fmt.Sprintf("POST /conclave.v1.%s HTTP/1.1\r\nHost: node\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", procedure, length, body)
	}
	for name, sent := range map[string]string{
		"ranges":       overPipeline(20, "KVService/Range", all),
		"values":       overPipeline(40, "KVService/Get", `{"key":"k1"}`),
		"transactions": overPipeline(2, "KVService/Txn", reads),
		"a watch":      overPipeline(20, "WatchService/Watch", `{"span":{"key":"k","prefix":true},"startRevision":1}`),
		"a call":       post("KVService/Txn", len(reads), reads),
		"half a put":   post("KVService/Put", 1<<20, "{"),
		"half a frame": overPipeline(0, "", "") + "\x00\x00\x10\x00\x00{",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shares := smallBudget()
			s := serveWithin(t, node.node, shares)
			stall := func() net.Conn {
				conn := s.stalled(sent)
				testkit.Until(t, patience, "memory to be held", func() bool {
					_, _, messages := shares.Used()
					return messages > 1<<20
				})
				return conn
			}
			conn := stall()
			testkit.Until(t, patience, "a large read beside the stalled client", func() bool {
				code, _ := s.post("KVService/Range", all)
				return code == http.StatusOK
			})
			testkit.Must(t, conn.Close())
			wantIdle(t, shares)

			stall()
			s.server.Drain()
			over, cancel := context.WithCancel(t.Context())
			cancel()
			_, _ = s.server.Shutdown(over), s.web.Close()
			wantIdle(t, shares)
		})
	}
}

// Waits and watches return their memory when they are canceled, fail or are granted.
func TestBudgetOfWaitsIsReturned(t *testing.T) {
	shares := smallBudget()
	s, ctx := serveWithin(t, newSite(t).node, shares), within(t)
	holder, waiter := s.newLease(), s.newLease()
	s.ok("MutexService/AcquireMutex", fmt.Sprintf(`{"name":"m","lease_id":"%d"}`, holder))
	p := s.upgraded()
	p.send(
		call(1, conclavev1.Procedure_PROCEDURE_MUTEX_ACQUIRE_MUTEX, &conclavev1.AcquireMutexRequest{Name: "m", LeaseId: waiter, WaitForever: true}),
		call(2, conclavev1.Procedure_PROCEDURE_LEASE_WATCH_LEASE, &conclavev1.WatchLeaseRequest{LeaseId: holder}),
		call(3, conclavev1.Procedure_PROCEDURE_WATCH_WATCH, &conclavev1.WatchRequest{Namespace: "none"}),
		call(4, conclavev1.Procedure_PROCEDURE_ELECTION_OBSERVE_ELECTION, &conclavev1.ObserveElectionRequest{Name: "e"}),
	)
	testkit.Until(t, patience, "the wait and the streams to count", func() bool {
		open, _, _ := shares.Used()
		return open >= 3*budget.TaskBytes
	})
	p.send(&conclavev1.Call{CallId: 4, Cancel: true})
	s.ok("LeaseService/RevokeLease", fmt.Sprintf(`{"lease_id":"%d"}`, holder))
	wantIdle(t, shares)

	c := testkit.Value(conclave.Dial(ctx, []string{s.url}))(t)
	revision := testkit.Value(c.Put(ctx, "k", strings.Repeat("v", 1<<20)))(t)
	for _, err := range c.Watch(ctx, "k", conclave.FromRevision(revision)) {
		testkit.Must(t, err)
		break
	}
	testkit.Must(t, c.Close())
	wantIdle(t, shares)
}

// A connection for which there is no memory serves logins, renewals and releases, and sends everything else to another node.
func TestProvisionalConnections(t *testing.T) {
	first := newSite(t)
	lease, shares := first.newLease(), budget.New(40<<20, 1)
	only := shares.Accept(0, func() {})
	s := serveConfig(t, first.node, rpc.Config{Budget: shares})
	s.conn.Store(shares.Accept(0, func() {}))

	s.refused("AuthService/Login", `{"name":"u","password":"p"}`, "failed_precondition", "AUTH_DISABLED") // it has passed
	s.refused("KVService/Put", `{"key":"k"}`, "unavailable", "OVERLOADED")
	s.refused("KVService/Txn", `{}`, "unavailable", "OVERLOADED")
	s.ok("LeaseService/RenewLease", fmt.Sprintf(`{"lease_id":"%d"}`, lease))
	wantOverloaded(t, opened(conclavev1connect.NewLeaseServiceClient(s.client, s.url).WatchLease(within(t), &conclavev1.WatchLeaseRequest{LeaseId: lease})), "connections")
	p := s.upgraded()
	p.send(put(1, "k"), call(2, conclavev1.Procedure_PROCEDURE_LEASE_RENEW_LEASE, &conclavev1.RenewLeaseRequest{LeaseId: lease}))
	if failure := p.reply(1).GetError(); !strings.Contains(failure.GetMessage(), "too many connections") {
		t.Errorf("a put gets %v", failure)
	}
	p.ok(2, &conclavev1.RenewLeaseResponse{})

	only.Close()
	p.send(put(3, "k"))
	p.ok(3, &conclavev1.PutResponse{})
}
