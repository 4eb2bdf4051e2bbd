package etcdv2_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/etcdv2"
)

// interceptor injects failures between the API and a node. A hook that returns only nil passes the
// call on.
type interceptor struct {
	etcdv2.Cluster
	propose func(*logv1.Command) (*logv1.Result, error)
	query   func(api.ReadOptions, *queryv1.Query) *queryv1.Answer
}

func (i interceptor) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	if result, err := i.propose(cmd); result != nil || err != nil {
		return result, err
	}
	return i.Cluster.Propose(ctx, shard, cmd)
}

func (i interceptor) Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	if i.query != nil {
		if answer := i.query(read, q); answer != nil {
			return answer, nil
		}
	}
	return i.Cluster.Query(ctx, shard, read, q)
}

// callThrough is call with an interceptor.
func (s *site) callThrough(i interceptor, method, target, form string) reply {
	i.Cluster = s.node
	server := etcdv2.New(etcdv2.Config{Cluster: i})
	defer server.Drain()
	req := httptest.NewRequestWithContext(s.t.Context(), method, "/v2/keys"+target, strings.NewReader(form))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res := httptest.NewRecorder()
	server.ServeHTTP(res, req)
	return reply{res.Code, res.Header(), res.Body.String()}
}

var errQuota = &cluster.QuotaError{Message: "over the quota"}

// grows reports whether a command of this API is subject to quotas and alarms.
func grows(cmd *logv1.Command) bool {
	for _, op := range cmd.GetTxn().GetSuccess() {
		if op.GetPut() != nil {
			return true
		}
	}
	return cmd.GetGrantLease() != nil
}

func TestFailedGrantRevokesNoLease(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	got := s.callThrough(interceptor{propose: func(cmd *logv1.Command) (*logv1.Result, error) {
		if cmd.GetGrantLease() == nil {
			return nil, nil
		}
		s.propose(cmd) // another request has chosen the same ID
		return nil, errQuota
	}}, "PUT", "/a", "value=1&ttl=600")
	if leases := s.leases(); got.status != http.StatusTooManyRequests || leases != 1 {
		t.Errorf("%d %s with %d leases, want 429 and the other request's lease", got.status, got.body, leases)
	}
}

func TestRejectedPutLeavesNoLeaseOnLaggingFollower(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var granted atomic.Uint64
	got := s.callThrough(interceptor{
		propose: func(cmd *logv1.Command) (*logv1.Result, error) {
			if cmd.GetGrantLease() != nil {
				result := s.propose(cmd)
				granted.Store(result.GetIndex())
				return result, nil
			}
			if grows(cmd) {
				return nil, errQuota
			}
			return nil, nil
		},
		query: func(read api.ReadOptions, q *queryv1.Query) *queryv1.Answer {
			if q.GetGetLease() != nil && read.Serializable && read.MinIndex < granted.Load() {
				return &queryv1.Answer{Refusal: &logv1.Refusal{Reason: logv1.Reason_REASON_LEASE_NOT_FOUND}}
			}
			return nil
		},
	}, "PUT", "/a", "value=1&ttl=600")
	if leases := s.leases(); got.status != http.StatusTooManyRequests || leases != 0 {
		t.Errorf("%d %s with %d leases, want 429 and none", got.status, got.body, leases)
	}
}

// The lease ends after the refresh has read the key.
func TestRefreshOverQuotaLosesItsLease(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, c := range []struct {
		name, method, form string
		atLookup           bool
		status             int
	}{
		{"deleted before the lookup", "DELETE", "", true, http.StatusNotFound},
		{"deleted before the renewal", "DELETE", "", false, http.StatusNotFound},
		{"replaced before the lookup", "PUT", "value=2&ttl=600", true, http.StatusOK},
		{"replaced before the renewal", "PUT", "value=2&ttl=600", false, http.StatusOK},
	} {
		s.call("PUT", "/lock", "value=1&ttl=600")
		var done atomic.Bool
		interfere := func(now bool) {
			if now && !done.Swap(true) {
				s.call(c.method, "/lock", c.form)
			}
		}
		got := s.callThrough(interceptor{
			propose: func(cmd *logv1.Command) (*logv1.Result, error) {
				if grows(cmd) {
					return nil, errQuota
				}
				interfere(cmd.GetRenewLease() != nil)
				return nil, nil
			},
			query: func(_ api.ReadOptions, q *queryv1.Query) *queryv1.Answer {
				interfere(c.atLookup && q.GetGetLease() != nil)
				return nil
			},
		}, "PUT", "/lock", "refresh=true&ttl=600")
		if got.status != c.status {
			t.Errorf("%s: %d %s, want %d", c.name, got.status, got.body, c.status)
		}
	}
}

// A full disk also rejects a transaction that could delete a large key, whatever its conditions.
func TestRefreshDuringAlarm(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.call("PUT", "/lock", "value=1&ttl=600")
	for _, alarm := range []error{api.ErrNoSpace, &api.MemoryError{}} {
		full := interceptor{propose: func(cmd *logv1.Command) (*logv1.Result, error) {
			if grows(cmd) || cmd.GetTxn() != nil {
				return nil, alarm
			}
			return nil, nil
		}}
		for ttl, want := range map[string]int{"600": http.StatusOK, "900": http.StatusInternalServerError} {
			if got := s.callThrough(full, "PUT", "/lock", "refresh=true&ttl="+ttl); got.status != want {
				t.Errorf("%T, TTL %s: %d %s, want %d", alarm, ttl, got.status, got.body, want)
			}
		}
	}
}

func TestDeleteOfRenewedKeyIsNotAnExpiry(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const renewed = 0x6e2<<51 | 1 // the end time in this ID is in 2020
	s.propose(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{
		LeaseId: renewed, TtlMs: 600_000, Card: &logv1.Card{Identity: "/lock", Purpose: "etcd v2 TTL"},
	}}})
	s.putKey("/lock", "me", renewed)
	index := s.call("DELETE", "/lock", "").header.Get("X-Etcd-Index")
	if got := s.ask("GET", "/lock?wait=true&waitIndex="+index, ""); got.Action != "delete" || got.PrevNode.TTL == 0 {
		t.Errorf("%s of %+v", got.Action, got.PrevNode)
	}
}
