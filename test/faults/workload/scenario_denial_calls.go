package workload

import (
	"context"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// guardedCall is a call on the resource "x" that needs one of the rights of a permission.
type guardedCall struct {
	what, thing string
	// enough permits it, and tooFew does not.
	enough, tooFew string
	call           func(requester) error
}

var guardedCalls = []guardedCall{
	{"a put", "key", "write", "read", func(r requester) error { return errOf(r.Put(r.ctx, "x", "")) }},
	{"a delete", "key", "write", "read", func(r requester) error { return errOf(r.Delete(r.ctx, "x")) }},
	{"a put in the other branch", "key", "write", "read", func(r requester) error { return errOf(r.Txn().Else(conclave.OpPut("x", "")).Commit(r.ctx)) }},
	{"a nested put", "key", "write", "read", func(r requester) error {
		return errOf(r.Txn().Then(conclave.OpTxn(r.Txn().Then(conclave.OpPut("x", "")))).Commit(r.ctx))
	}},
	{"a delete that returns the value", "key", "read,write", "write", func(r requester) error { return errOf(r.Delete(r.ctx, "x", conclave.WithPrevious())) }},
	{"a compare", "key", "read,write", "write", func(r requester) error {
		return errOf(r.Txn().If(conclave.Version("x").Equal(0)).Then(conclave.OpPut("x", "")).Commit(r.ctx))
	}},
	{"a lock", "mutex", "write", "read", func(r requester) error {
		return r.session.Mutex("x").Do(r.ctx, func(context.Context, *conclave.Hold) error { return nil })
	}},
	{"a shared lock", "mutex", "write", "read", func(r requester) error {
		return r.session.Mutex("x", conclave.Shared()).Do(r.ctx, func(context.Context, *conclave.Hold) error { return nil })
	}},
	{"a mutex limit", "mutex", "admin", "read,write", func(r requester) error { return r.Mutex("x").SetLimit(r.ctx, 9) }},
	{"a campaign", "election", "write", "read", func(r requester) error {
		return r.session.Election("x").Lead(r.ctx, "", func(context.Context, *conclave.Term) error { return nil })
	}},
	{"an enqueue", "queue", "write", "read", func(r requester) error { return errOf(r.Queue("x").Enqueue(r.ctx, nil)) }},
	{"an enqueue in a transaction", "queue", "write", "read", func(r requester) error { return errOf(r.Txn().Then(conclave.OpEnqueue("x", nil)).Commit(r.ctx)) }},
	{"a claim", "queue", "read,write", "write", func(r requester) error {
		return errOf(r.session.Worker("x", conclave.WithClaimFor(time.Hour)).TryClaim(r.ctx, 1))
	}},
	{"a pause", "queue", "admin", "read,write", func(r requester) error { return r.Queue("x").Pause(r.ctx, "", 0) }},
	{"a queue limit", "queue", "admin", "read,write", func(r requester) error { return r.Queue("x").Set(r.ctx, conclave.MaxRunning(9)) }},
	{"an add", "counter", "write", "read", func(r requester) error { return errOf(r.Counter("x").Add(r.ctx, 1)) }},
	{"a take of IDs", "counter", "write", "read", func(r requester) error { return errOf(r.Counter("x").Take(r.ctx, 1)) }},
	{"a forced deletion of a counter", "counter", "admin", "read,write", func(r requester) error {
		_, _, err := r.DeleteCounters(r.ctx, conclave.CounterDeletion{Name: "x", Force: true})
		return err
	}},
	{"a round", "barrier", "write", "read", func(r requester) error {
		return r.session.Barrier("x", 1).Do(r.ctx, func(context.Context, *conclave.Round) error { return nil })
	}},
	{"a take of tokens", "rate", "write", "read", func(r requester) error { return r.Rate("x", conclave.PerSecond(100), conclave.Burst(9)).Take(r.ctx) }},
	{"a rate", "rate", "admin", "read,write", func(r requester) error { return r.Rate("x").Set(r.ctx, conclave.PerSecond(100), conclave.Burst(9)) }},
	{"a registration", "service", "write", "read", func(r requester) error {
		return errOf(r.session.Register(r.ctx, conclave.Instance{Service: "x", ID: "1", Address: "127.0.0.1:1"}))
	}},
}

// onlyDenied are tried only without their permission, because most of them would fail on an empty namespace.
var onlyDenied = []guardedCall{
	{what: "a break", tooFew: "read,write", call: func(r requester) error { return errOf(r.Mutex("x").Break(r.ctx, "test", "test")) }},
	{what: "a handover", tooFew: "read,write", call: func(r requester) error { return errOf(r.Election("x").HandOver(r.ctx, "", "test", "test")) }},
	{what: "a break of a barrier", tooFew: "read,write", call: func(r requester) error { return errOf(r.Barrier("x").Break(r.ctx, "test", "test")) }},
	{what: "a compaction", tooFew: "read,write", call: func(r requester) error { return r.Compact(r.ctx, 1) }},
	{what: "a purge", tooFew: "read,write", call: func(r requester) error { return errOf(r.Queue("x").Purge(r.ctx, "test")) }},
	{what: "a purge of a lane", tooFew: "read,write", call: func(r requester) error { return errOf(r.Queue("x").PurgeLane(r.ctx, "a", "test")) }},
	{what: "a pause of a lane", tooFew: "read,write", call: func(r requester) error { return r.Queue("x").PauseLane(r.ctx, "a") }},
	{what: "a deletion of a queue", tooFew: "read,write", call: func(r requester) error { return errOf(r.Queue("x").Delete(r.ctx, "test")) }},
	{what: "a cancellation", tooFew: "read,write", call: func(r requester) error { return r.Queue("x").Cancel(r.ctx, 1, "test") }},
	{what: "a kick", tooFew: "read,write", call: func(r requester) error { return r.Queue("x").KickJob(r.ctx, 1) }},
	{what: "a burial", tooFew: "read,write", call: func(r requester) error { return r.Queue("x").Bury(r.ctx, 1, "test") }},
	{what: "a cancellation by deduplication ID", tooFew: "write", call: func(r requester) error { return errOf(r.Queue("x").CancelByDedup(r.ctx, "a", "test")) }},
	{what: "a schedule", tooFew: "read", call: func(r requester) error {
		return errOf(r.Schedule("x").Create(r.ctx, conclave.Schedule{Cron: "@daily", Queue: "x"}))
	}},
	{what: "a deletion of a schedule", tooFew: "read", call: func(r requester) error { return r.Schedule("x").Delete(r.ctx) }},
	{what: "a multi-lock", tooFew: "read", call: func(r requester) error {
		return errOf(r.session.All(r.session.Mutex("x"), r.session.Mutex("y")).TryLock(r.ctx))
	}},
	{what: "a join", tooFew: "read", call: func(r requester) error {
		return r.session.Partitions("x", 1).Do(r.ctx, func(context.Context, conclave.Partitions) error { return nil })
	}},
	{what: "a read of a job", tooFew: "write", call: func(r requester) error { return errOf(r.Queue("x").Get(r.ctx, 1)) }},
	{what: "a wait for a job", tooFew: "write", call: func(r requester) error { return errOf(r.Queue("x").Wait(r.ctx, 1)) }},
	{what: "a read of a mutex", tooFew: "write", call: func(r requester) error { return errOf(r.GetMutex(r.ctx, "x")) }},
	{what: "a read of an election", tooFew: "write", call: func(r requester) error { return errOf(r.Election("x").Info(r.ctx)) }},
	{what: "a read of a counter", tooFew: "write", call: func(r requester) error { return errOf(r.Counter("x").Info(r.ctx)) }},
}

// beyondAKey are the calls that a permission to write exactly the key "other" does not cover.
var beyondAKey = []guardedCall{
	{what: "a put of a longer key", call: func(r requester) error { return errOf(r.Put(r.ctx, "other2", "")) }},
	{what: "a deletion of a prefix", call: func(r requester) error { return errOf(r.Delete(r.ctx, "other", conclave.WithPrefix())) }},
	{what: "a deletion of all later keys", call: func(r requester) error { return errOf(r.Delete(r.ctx, "other", conclave.WithFromKey())) }},
	{what: "a second put", call: func(r requester) error {
		return errOf(r.Txn().Then(conclave.OpPut("other", ""), conclave.OpPut("x", "")).Commit(r.ctx))
	}},
}
