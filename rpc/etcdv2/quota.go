package etcdv2

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// overQuota reports whether a command was rejected, without effect, because it adds data.
func overQuota(err error) bool {
	_, limited := errors.AsType[*cluster.QuotaError](err)
	return limited || errors.Is(err, api.ErrNoSpace)
}

// withoutPuts repeats a request that was rejected over a quota. Deletes and refreshes must work
// then, but they normally put a key. Other requests fail with the rejection.
func (c *change) withoutPuts(ctx context.Context, rejection error) (*event, int64, error) {
	switch {
	case c.req.method == http.MethodDelete:
		c.noMarker = true
		return c.attempts(ctx)
	case c.req.refresh && (c.req.prevExist == nil || *c.req.prevExist):
		return c.renew(ctx, rejection, 0)
	}
	return nil, 0, rejection
}

// renew refreshes a node by renewing its lease. That is possible if the lease is the node's own, has
// the requested TTL, and still ends before the parent directories. ended is the lease that the previous
// attempt found missing, or 0: the node has since expired, been deleted or moved to another lease.
func (c *change) renew(ctx context.Context, rejection error, ended int64) (*event, int64, error) {
	v, err := c.look(ctx, linearizable, c.req.path)
	if err != nil {
		return nil, 0, err
	}
	if missing := v.resolve(); missing != nil {
		return nil, 0, missing
	}
	action := actionSet
	if c.req.compares() {
		action = actionCompareAndSwap
		if _, err := c.planCompare(v); err != nil {
			return nil, 0, err
		}
	} else if c.req.prevExist != nil {
		action = actionUpdate
	}
	key, describe := v.at.file, file
	if v.at.isDir() {
		key, describe = v.at.mark(), directory
	}
	// A set turns a file into a directory, and fails on a directory.
	if key.GetLeaseId() == 0 || action == actionSet && (c.req.dir || v.at.isDir()) {
		return nil, 0, rejection
	}
	if key.GetLeaseId() == ended { // the key is about to be deleted
		return nil, 0, v.fault(codeKeyNotFound)
	}
	lease, err := c.readLease(ctx, linearizable, key.GetLeaseId(), false)
	if err != nil {
		return nil, 0, err
	}
	if lease == nil {
		return c.renew(ctx, rejection, key.GetLeaseId())
	}
	if isForeign(lease) { // its TTL is unknown
		return nil, 0, cmp.Or(c.checkWrite(ctx, key), rejection)
	}
	outer, err := c.outerTerm(ctx, v)
	if err != nil {
		return nil, 0, err
	}
	ttl := lifetime(*c.req.ttl).Milliseconds()
	if card := lease.GetCard(); card.GetPurpose() != purpose || card.GetIdentity() != v.at.path ||
		lease.GetTtlMs() != ttl || outer != nil && outer.GetRemainingMs() <= ttl {
		return nil, 0, rejection
	}
	before, err := c.ends(ctx, key.GetLeaseId(), v.at.path)
	if err != nil {
		return nil, 0, err
	}
	if err := c.renewLease(ctx, key); refusedFor(err, logv1.Reason_REASON_LEASE_NOT_FOUND) {
		return c.renew(ctx, rejection, key.GetLeaseId())
	} else if err != nil {
		return nil, 0, err
	}
	now, err := c.ends(ctx, key.GetLeaseId(), v.at.path)
	return &event{Action: action, Node: describe(v.at.path, key, now), PrevNode: describe(v.at.path, key, before)}, v.revision, err
}

// renewLease renews the lease of a key that the caller may write.
func (s *space) renewLease(ctx context.Context, kv *logv1.KeyValue) error {
	if err := s.checkWrite(ctx, kv); err != nil { // a renewal needs no permission on the key
		return err
	}
	result, err := s.propose(ctx, &logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: kv.GetLeaseId()}}})
	s.index = max(s.index, result.GetIndex())
	delete(s.leases, kv.GetLeaseId())
	return err
}

// checkWrite fails unless the caller may write a key. It proposes a put whose condition is never true.
// Permissions are checked before quotas and alarms, so a rejection by those also means success.
func (s *space) checkWrite(ctx context.Context, kv *logv1.KeyValue) error {
	key := string(kv.GetKey())
	_, err := s.propose(ctx, &logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Compares: []*logv1.Compare{exists(key), absent(key)},
		Success:  []*logv1.TxnOp{putOp(&logv1.Put{Key: kv.GetKey(), IgnoreValue: true, IgnoreLease: true})},
	}}})
	if overQuota(err) {
		return nil
	}
	return err
}
