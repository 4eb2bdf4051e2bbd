package grant

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Two rules keep a session from believing in a grant that it has lost, for all kinds of grants:
//
//   - A renewal extends hold-until only after the service has confirmed every open grant, or
//     the grant has been ended here (confirmRenewal).
//   - A response becomes a grant only in Admit, which confirms it first if it may be outdated.
//
// Neither depends on the loss stream, or on the user's permissions.

const (
	// maxChecked is how many grants one request can check.
	maxChecked = 1000
	// concurrentChecks is how many such requests one confirmation has in flight.
	concurrentChecks = 4
	// causeTimeout limits the wait for the loss stream to report why a grant was lost.
	causeTimeout = 100 * time.Millisecond
)

// Origin describes the request that a grant responds to.
type Origin struct {
	Sent Stamp
	// lost is set if the response is that to a retry, and says that a grant has ended since.
	lost bool
}

// Admit records the grants of a response. A grant that is already lost is returned with its
// context done. After an error nothing is recorded, and the caller releases what was granted.
func (s *Session) Admit(ctx context.Context, from Origin, keys ...Key) ([]*Grant, error) {
	if slices.ContainsFunc(keys, func(key Key) bool { return key.Token <= 0 }) {
		return nil, s.NoToken()
	}
	admitted := make([]*Grant, len(keys))
	for i, key := range keys {
		s.listenForLosses()
		g := newGrant(s.Ctx, key, func() { s.Deadline.Passed() })
		g.session = s
		admitted[i] = s.Grants.add(g)
	}
	if err := s.ConfirmLate(ctx, from, admitted); err != nil {
		for _, g := range admitted {
			s.Grants.remove(g, err)
		}
		return nil, err
	}
	return admitted, nil
}

// NoToken returns the error of a response that grants something without a token.
func (s *Session) NoToken() error {
	return s.client.Errors.New(fault.Internal, "the response has no valid fencing token")
}

// ConfirmLate confirms grants that were just recorded, if a renewal that did not check them may
// have extended hold-until after they were broken. The margin covers a prompt response, so an
// uncontended request takes no extra round trip.
func (s *Session) ConfirmLate(ctx context.Context, from Origin, grants []*Grant) error {
	if !from.lost && from.Sent.Age() <= slack(s.TTL) {
		return nil
	}
	var late []OpenGrant
	for _, g := range grants {
		if key := s.Grants.keyOf(g); g.Err() == nil && (from.lost || s.renewals.mayFollow(key.Token)) {
			late = append(late, OpenGrant{g, key})
		}
	}
	return s.Confirm(ctx, late)
}

// confirmRenewal completes the check of a renewal. asked were the open grants when it was sent,
// and checked is its result for the first maxChecked of them.
func (s *Session) confirmRenewal(asked []OpenGrant, checked *conclavev1.GrantCheck) error {
	if checked != nil {
		first := asked[:min(len(asked), maxChecked)]
		if err := s.endLost(first, checked.GetLost()); err != nil {
			return err
		}
		asked = asked[len(first):]
	}
	if len(asked) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.Ctx, s.Deadline.Left())
	defer cancel()
	return s.Confirm(ctx, asked)
}

// Confirm checks grants with linearizable reads. If it returns nil, each of them was held after
// the call began, or has ended here.
func (s *Session) Confirm(ctx context.Context, asked []OpenGrant) error {
	parts := slices.Collect(slices.Chunk(asked, maxChecked))
	errs, slots := make([]error, len(parts)), make(chan struct{}, concurrentChecks)
	var checks sync.WaitGroup
	for i, part := range parts {
		slots <- struct{}{}
		checks.Go(func() {
			defer func() { <-slots }()
			errs[i] = s.confirmPart(ctx, part)
		})
	}
	checks.Wait()
	return cmp.Or(errs...)
}

// confirmPart is Confirm for at most maxChecked grants.
func (s *Session) confirmPart(ctx context.Context, part []OpenGrant) error {
	res, err := call.Read(ctx, s.client, procedures.GetLease, &conclavev1.GetLeaseRequest{
		Namespace: s.client.NamespaceAddress(), LeaseId: s.id, Check: checkOf(part),
	})
	if err != nil {
		s.Keeper.endIfGone(err)
		return err
	}
	if res.GetChecked() == nil {
		return s.client.Errors.New(fault.Internal, "the response has no result of the grant check")
	}
	return s.endLost(part, res.GetChecked().GetLost())
}

// endLost ends the grants that a check has found lost. It fails if the result for one of them
// is inconclusive.
func (s *Session) endLost(asked []OpenGrant, lost []*conclavev1.Lost) (err error) {
	if len(lost) == 0 {
		return nil
	}
	byKey := make(map[Key]*conclavev1.Lost, len(lost))
	for _, l := range lost {
		byKey[keyOfLost(l)] = l
	}
	explained, cancel := context.WithTimeout(s.Ctx, min(causeTimeout, slack(s.TTL)))
	defer cancel()
	for _, b := range asked {
		l := byKey[b.Key]
		if l == nil {
			continue
		}
		cause := s.client.Errors.Of(lossOf(s.client.Errors, l))
		if l.GetReason() == "" && !fault.Is(cause, fault.PartitionsChanged) && s.listening.Load() {
			select { // the stream has the reason of a break that happened just now
			case <-b.Grant.Ctx.Done():
			case <-explained.Done():
			}
		}
		switch s.Grants.EndIfLost(b, cause) {
		case Ended:
			s.logLoss(l, cause)
		case Inconclusive:
			err = s.client.Errors.New(fault.Unavailable, "a hold cannot be confirmed until its upgrade has a response")
		case Irrelevant:
		}
	}
	return err
}

// Probe ends the session if the service no longer has its lease.
func (s *Session) Probe(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, ReleaseTimeout)
	defer cancel()
	_ = s.confirmPart(ctx, nil) // after another error, a renewal decides
}

// ListGrants returns what the session holds according to the service.
func (s *Session) ListGrants(ctx context.Context) (all []Key, _ error) {
	for from := []byte(nil); ; {
		res, err := call.Read(ctx, s.client, procedures.GetLease, &conclavev1.GetLeaseRequest{
			Namespace: s.client.NamespaceAddress(), LeaseId: s.id, Grants: true, GrantsFrom: from,
		})
		if err != nil {
			return nil, err
		}
		for _, g := range res.GetGrants() {
			all = append(all, Key{g.GetKind(), g.GetName(), g.GetToken(), g.GetJobId(), g.GetSlot()})
		}
		if from = res.GetNextGrants(); len(from) == 0 {
			return all, nil
		}
	}
}

// renewals tracks how far in the namespace's history a session's renewals reach.
type renewals struct {
	mu       sync.Mutex // protects the fields below
	pending  bool
	revision int64 // of the last acknowledged one
}

// begin is called before a renewal lists the grants to check.
func (r *renewals) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = true
}

// acknowledged records the revision of a renewal, which is 0 if the node does not report it.
func (r *renewals) acknowledged(revision int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending, r.revision = false, revision; revision == 0 {
		r.revision = math.MaxInt64
	}
}

// mayFollow reports whether a renewal may have been committed after the grant of a token.
func (r *renewals) mayFollow(token int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pending || token <= r.revision
}
