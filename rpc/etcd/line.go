package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/auth"
)

// etcd's locks and elections are lines of keys: those that begin with the name and a
// slash, in the order of their creation. The first one holds the lock, or leads. A key is
// named after its lease. Clients create and read these keys too, so the layout is fixed.
//
//	join ──▶ waiting ──the key before is deleted──▶ is there another before? ──▶ first
//	            │
//	            └─ the caller goes or is sent away ──▶ withdraw
//
// Calls with the same lease share a key, and a withdrawal can be delayed without limit by a
// partition. So each call writes the key, succeeds only while its write is the latest, and withdraws
// only that write. The exception is a version that no call can withdraw; see safeVersions.

const (
	// sessionTTL is the TTL, in seconds, of the lease for a caller without one.
	sessionTTL = 60
	// joinAttempts is how many times join tries to learn whether it has a place.
	joinAttempts = 3
	// withdrawTimeout bounds an attempt to delete a place, and withdrawPause is the
	// time before the next one.
	withdrawTimeout = 2 * time.Second
	withdrawPause   = 100 * time.Millisecond
)

// place is a key in a line.
type place struct {
	*Server
	where api.Namespace
	// prefix is the prefix of the line's keys, key the place's own key.
	prefix, key string
	lease       int64
	// granted reports whether the lease was created for this call.
	granted bool
	// taking is the command that creates the key.
	taking *logv1.Command

	// created is the key's create revision, 0 while there is none.
	created int64
	// seen is the revision at which the call created or found the key, index a log index not before it.
	seen  int64
	index uint64
	// first reports whether no key was before it at that revision.
	first bool
	// found reports whether the session already had the place.
	found bool
	// written is the revision at which this call last wrote the key, 0 if it has not.
	written int64
}

// join creates a place in a line, or adopts the one that the session already has. put has the
// value; if it ignores the value, a new key is empty. The caller withdraws the place if it cannot wait.
func (s *Server) join(ctx context.Context, name []byte, put *logv1.Put, lease int64) (*place, error) {
	where, err := s.where(ctx)
	if err != nil {
		return nil, s.explain(ctx, err)
	}
	p := &place{Server: s, where: where, prefix: linePrefix(name), lease: lease}
	// This continues if the caller goes away, to learn whether there is a place to
	// delete.
	taking := context.WithoutCancel(ctx)
	if lease == 0 {
		grant, err := leaseServer{Server: s}.LeaseGrant(taking, &pb.LeaseGrantRequest{TTL: sessionTTL})
		if err != nil {
			return nil, err
		}
		p.lease, p.granted = grant.GetID(), true
	}
	p.key = fmt.Sprintf("%s%x", p.prefix, p.lease)
	if err := p.take(taking, put); err != nil {
		p.withdraw(ctx, err)
		return nil, err
	}
	return p, nil
}

// take creates the key, or writes it again.
func (p *place) take(ctx context.Context, put *logv1.Put) error {
	put.Key, put.LeaseId = []byte(p.key), p.lease
	head := firstInLine(p.prefix)
	head.KeysOnly = true
	first := &logv1.TxnOp{Op: &logv1.TxnOp_Range{Range: head}}
	p.taking = &logv1.Command{NamespaceId: p.where.ID, Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Compares: []*logv1.Compare{createdAt(p.key, 0)},
		Success: []*logv1.TxnOp{first, {Op: &logv1.TxnOp_Put{
			Put: &logv1.Put{Key: []byte(p.key), Value: put.GetValue(), LeaseId: p.lease},
		}}},
		Failure: []*logv1.TxnOp{
			first, {Op: &logv1.TxnOp_Range{Range: &logv1.Range{Key: []byte(p.key), KeysOnly: true}}}, p.adopt(put),
		},
	}}}
	var (
		result *logv1.Result
		err    error
	)
	for range joinAttempts {
		// If the outcome is unknown, the next attempt finds the key.
		if result, err = p.cluster.Propose(ctx, p.where.Shard, p.taking); !errors.Is(err, api.ErrOutcomeUnknown) {
			break
		}
	}
	if err := p.decided(ctx, result, err); err != nil {
		return err
	}
	p.created, p.seen, p.index = result.GetRevision(), result.GetRevision(), result.GetIndex()
	p.written = p.seen
	results := result.GetTxn().GetResults()
	if !result.GetTxn().GetSucceeded() {
		p.found, p.created = true, results[1].GetRange().GetKvs()[0].GetCreateRevision()
		if results[2].GetTxn().GetSucceeded() { // adopt has left it unchanged
			p.written = 0
		} else {
			p.seen--
		}
	}
	before := results[0].GetRange().GetKvs()
	p.first = len(before) == 0 || before[0].GetCreateRevision() == p.created
	return nil
}

// adopt returns the operation for a key that exists. It writes the key, unless its version is safe and
// its value stays the same.
func (p *place) adopt(put *logv1.Put) *logv1.TxnOp {
	write, safe := &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: put}}, p.safe.find(p.where.ID, p.key)
	if safe == 0 {
		return write
	}
	unchanged := []*logv1.Compare{modifiedAt(p.key, safe)}
	if !put.GetIgnoreValue() {
		unchanged = append(unchanged, &logv1.Compare{
			Key: []byte(p.key), Target: logv1.CompareTarget_COMPARE_TARGET_VALUE,
			Operator: logv1.CompareOperator_COMPARE_OPERATOR_EQUAL, Value: put.GetValue(),
		})
	}
	return &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: &logv1.Txn{Compares: unchanged, Failure: []*logv1.TxnOp{write}}}}
}

// reclaim writes the key again, so that no other call can withdraw it. The key must be the first.
func (p *place) reclaim(ctx context.Context) (revision int64, err error) {
	p.found, p.first = true, true
	command := &logv1.Command{NamespaceId: p.where.ID, Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Compares: []*logv1.Compare{createdAt(p.key, p.created)},
		Success:  []*logv1.TxnOp{{Op: &logv1.TxnOp_Put{Put: &logv1.Put{Key: []byte(p.key), IgnoreValue: true, LeaseId: p.lease}}}},
	}}}
	var result *logv1.Result
	for {
		result, err = p.cluster.Propose(ctx, p.where.Shard, command)
		// The call was accepted, and the key stays if it fails. So it waits at a limit.
		wait := withdrawPause
		over, limited := errors.AsType[*cluster.QuotaError](err)
		if limited && over.RetryAfter > 0 {
			wait = over.RetryAfter
		}
		if !limited && !errors.Is(err, api.ErrNoSpace) || !pause.For(ctx, wait) {
			break
		}
		// A rejection does not show whether the key still exists.
		if _, err := p.readKey(ctx); errors.Is(err, errPlaceLost) {
			return 0, err
		}
		p.config.Log.Debug().Err(err).Msg("cannot write the key of a granted Lock or Campaign call; retrying")
	}
	if err := p.decided(ctx, result, err); err != nil {
		return 0, err
	}
	if !result.GetTxn().GetSucceeded() {
		return 0, errPlaceLost
	}
	p.written = result.GetRevision()
	return p.written, nil
}

// withdraw deletes a place that the caller does not get, even if the caller has gone:
// otherwise its session could hold a lock without knowing. It has no effect once another
// call has adopted the key. It retries in the background until there is a quorum or the server ends.
func (p *place) withdraw(ctx context.Context, why error) {
	command := &logv1.Command{NamespaceId: p.where.ID}
	switch {
	case p.granted:
		command.Body = &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: p.lease}}
	case p.written == 0, errors.Is(why, errPlaceLost):
		return // nothing of this call is left
	case p.found && p.first:
		return // another call may have returned it
	default:
		command.Body = &logv1.Command_Txn{Txn: &logv1.Txn{
			Compares: []*logv1.Compare{modifiedAt(p.key, p.written)},
			Success:  []*logv1.TxnOp{{Op: &logv1.TxnOp_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte(p.key)}}}},
		}}
	}
	// The caller may have lost the right to the place, so it is given up by the node.
	ctx = auth.Node(context.WithoutCancel(ctx))
	if p.tryWithdraw(ctx, command) {
		return
	}
	p.background.Go(func() { // the caller must learn that it should use another node
		for done := false; !done; done = p.tryWithdraw(ctx, command) {
			pause.For(p.draining, withdrawPause)
		}
	})
}

// tryWithdraw makes one attempt, and reports whether it was the last.
func (p *place) tryWithdraw(ctx context.Context, command *logv1.Command) bool {
	last := p.draining.Err() != nil
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeout)
	defer cancel()
	_, err := p.cluster.Propose(ctx, p.where.Shard, command)
	if err != nil {
		p.config.Log.Debug().Err(err).Msg("cannot delete the key of an abandoned Lock or Campaign call yet")
	}
	return err == nil || last || errors.Is(err, api.ErrStopped)
}

// linePrefix returns the prefix of a line's keys.
func linePrefix(name []byte) string { return string(name) + "/" }

// lineEnd returns the first key after those of a line.
func lineEnd(prefix string) []byte { return []byte(prefix[:len(prefix)-1] + "0") }

// firstInLine returns a query for the oldest key.
func firstInLine(prefix string) *logv1.Range {
	return &logv1.Range{
		Key: []byte(prefix), RangeEnd: lineEnd(prefix), Limit: 1, Uncounted: true,
		SortTarget: logv1.SortTarget_SORT_TARGET_CREATE_REVISION, SortOrder: logv1.SortOrder_SORT_ORDER_ASCEND,
	}
}

// createdAt compares a key's create revision, which is 0 if the key does not exist.
func createdAt(key string, revision int64) *logv1.Compare {
	return &logv1.Compare{
		Key:      []byte(key),
		Target:   logv1.CompareTarget_COMPARE_TARGET_CREATE_REVISION,
		Operator: logv1.CompareOperator_COMPARE_OPERATOR_EQUAL,
		Number:   revision,
	}
}

// modifiedAt compares a key's mod revision.
func modifiedAt(key string, revision int64) *logv1.Compare {
	compare := createdAt(key, revision)
	compare.Target = logv1.CompareTarget_COMPARE_TARGET_MOD_REVISION
	return compare
}
