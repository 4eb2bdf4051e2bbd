package statemachine_test

import (
	"fmt"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// BenchmarkUpdate applies puts of 256 bytes to 10,000 keys as an SDK client sends them:
// with request IDs and many in an entry. One operation is one put.
func BenchmarkUpdate(b *testing.B) {
	for _, size := range []int{1, 64, 512} {
		b.Run(fmt.Sprintf("batch=%d", size), func(b *testing.B) {
			m := statemachine.New(statemachine.Config{Shard: 2, Replica: 1, Dir: b.TempDir()})
			if _, err := m.Open(nil); err != nil {
				b.Fatal(err)
			}
			defer func() { _ = m.Close() }()
			var entries []dbsm.Entry
			add := func(header *logv1.Header, commands ...*logv1.Command) {
				entries = append(entries, dbsm.Entry{Index: uint64(len(entries) + 1), Cmd: entry.Append(nil, header, commands...)})
			}
			add(&logv1.Header{Epoch: 1}, &logv1.Command{Body: &logv1.Command_ClaimEpoch{ClaimEpoch: &logv1.ClaimEpoch{Epoch: 1}}})
			for n := uint64(0); n < uint64(b.N); {
				var commands []*logv1.Command
				for range size {
					n++
					commands = append(commands, benchmarkPut(n))
				}
				add(&logv1.Header{Epoch: 1, ClockMs: int64(n / 10), BatchId: n}, commands...)
			}
			b.ReportAllocs()
			b.ResetTimer()
			for i := range entries {
				if _, err := m.Update(entries[i : i+1]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// benchmarkPut returns the n-th put of a client with a thousand callers.
func benchmarkPut(n uint64) *logv1.Command {
	return &logv1.Command{
		NamespaceId: 1,
		RequestId: &logv1.RequestId{
			Client: "ABCDEFGHIJKLMNOPQRSTUVWXYZ", Sequence: n, DoneBelow: max(n, 1001) - 1000,
		},
		Body: &logv1.Command_Put{Put: &logv1.Put{
			Key: fmt.Appendf(nil, "k%07d", n*7919%10_000), Value: make([]byte, 256),
		}},
	}
}

// BenchmarkJobs applies the commands of a backlog with bodies of 256 bytes. One operation is one job: its
// enqueue, or its claim and ack by a worker with 254 handlers.
func BenchmarkJobs(b *testing.B) {
	const backlog, handlers = 30_000, 127
	queue := func(b *testing.B) (apply func(...*logv1.Command) []*logv1.Result, fill func(jobs int)) {
		apply = benchmarkMachine(b)
		return apply, func(jobs int) {
			for ; jobs > 0; jobs -= 64 {
				commands := make([]*logv1.Command, min(jobs, 64))
				for i := range commands {
					commands[i] = &logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "jobs", Body: make([]byte, 256)}}}
				}
				apply(commands...)
			}
		}
	}
	b.Run("enqueue", func(b *testing.B) {
		_, fill := queue(b)
		b.ReportAllocs()
		b.ResetTimer()
		fill(b.N)
	})
	b.Run("work", func(b *testing.B) {
		apply, fill := queue(b)
		apply(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 1, TtlMs: 3_600_000, Card: &logv1.Card{Identity: "worker-1"}}}})
		claim := &logv1.TxnOp{Op: &logv1.TxnOp_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{
			Queue: "jobs", LeaseId: 1, Max: handlers, Confirms: true,
			Card: &logv1.Card{Identity: "worker-1", Host: "host-1", Pid: 1},
		}}}
		var claimed [2][]*logv1.ClaimedJob
		b.ReportAllocs()
		for done, turn := 0, 0; done < b.N; turn = 1 - turn {
			var ops []*logv1.TxnOp
			for _, job := range claimed[turn] {
				ops = append(ops, &logv1.TxnOp{Op: &logv1.TxnOp_AckJob{AckJob: &logv1.AckJob{Queue: "jobs", JobId: job.GetJobId(), Receipt: job.GetReceipt()}}})
			}
			results := apply(&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: append(ops, claim)}}})[0].GetTxn().GetResults()
			done, claimed[turn] = done+len(ops), results[len(ops)].GetClaimJobs().GetJobs()
			if len(claimed[turn]) == 0 {
				b.StopTimer()
				fill(backlog)
				b.StartTimer()
			}
		}
	})
}

// benchmarkMachine returns a function that applies one client's commands in one entry.
func benchmarkMachine(b *testing.B) func(...*logv1.Command) []*logv1.Result {
	var results []*logv1.Result
	m := statemachine.New(statemachine.Config{Shard: 2, Replica: 1, Dir: b.TempDir(), Results: func(_ uint64, r []*logv1.Result) { results = r }})
	if _, err := m.Open(nil); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = m.Close() })
	var index, sequence uint64
	update := func(commands ...*logv1.Command) []*logv1.Result {
		index++
		header := &logv1.Header{Epoch: 1, ClockMs: int64(index), BatchId: index, Format: entry.Format}
		if _, err := m.Update([]dbsm.Entry{{Index: index, Cmd: entry.Append(nil, header, commands...)}}); err != nil {
			b.Fatal(err)
		}
		if refusal := results[0].GetRefusal(); refusal != nil {
			b.Fatal(refusal)
		}
		return results
	}
	update(&logv1.Command{Body: &logv1.Command_ClaimEpoch{ClaimEpoch: &logv1.ClaimEpoch{Epoch: 1}}})
	return func(commands ...*logv1.Command) []*logv1.Result {
		for _, command := range commands {
			sequence++
			command.NamespaceId = 1
			command.RequestId = &logv1.RequestId{Client: "ABCDEFGHIJKLMNOPQRSTUVWXYZ", Sequence: sequence, DoneBelow: max(sequence, 129) - 128}
		}
		return update(commands...)
	}
}
