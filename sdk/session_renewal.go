package conclave

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// sessionRenewal is one attempt to renew a session's lease and confirm its grants.
type sessionRenewal struct {
	session  *Session
	at       *node
	asked    []belief
	response *conclavev1.RenewLeaseResponse
}

func (s *Session) newRenewal() renewal {
	s.renewals.begin()
	return &sessionRenewal{session: s, at: s.client.endpoints.pick(), asked: s.grants.beliefs()}
}

// send has hold-until as its deadline. A node without a leader would otherwise keep the request, and
// later renew the lease of a session that has been given up.
func (r *sessionRenewal) send(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.session.deadline.left())
	defer cancel()
	check := each(r.asked[:min(len(r.asked), maxChecked)], belief.proto)
	wasBroken := r.session.deadline.watchOutages()
	r.response, err = r.session.client.renewOnce(ctx, r.at, r.session.id, check)
	if r.response.GetDisconnected() { // rule 8 of presence streams
		if !wasBroken() {
			r.session.deadline.stop(r.session.lostByDisconnect("the nodes saw both presence streams close"))
		}
		return &Error{Reason: reasonUnavailable, Message: "the session is disconnected"}
	}
	return err
}

func (r *sessionRenewal) overdue() { r.session.client.endpoints.failOver(r.at) }

// finish ends the session if another cluster has responded. That one may have its lease, and yet have
// given what it holds to others: it was made from an older state.
func (r *sessionRenewal) finish() (time.Duration, error) {
	s, renewed := r.session, r.response
	s.renewals.acknowledged(Revision(renewed.GetRevision()))
	if s.cluster == 0 {
		s.cluster = renewed.GetClusterId()
	}
	if renewed.GetClusterId() != 0 && renewed.GetClusterId() != s.cluster {
		return 0, s.clusterReplaced()
	}
	return renewed.GetTtl().AsDuration(), s.confirmRenewal(r.asked, renewed.GetChecked())
}

// clusterReplaced records that another cluster has responded, and returns the error that ends the session.
func (s *Session) clusterReplaced() error {
	s.client.lapsed.add(s.id, s.card)
	return &Error{Reason: reasonLeaseNotFound, Message: "the cluster in which the session was opened has been replaced by another one"}
}

// renewOnce makes one attempt to renew a lease. It shares the stream of the waits,
// where it does not queue behind calls.
func (c *Client) renewOnce(ctx context.Context, at *node, id LeaseID, check []*conclavev1.Grant) (*conclavev1.RenewLeaseResponse, error) {
	res, err := callNode(ctx, c, at, at.long.Services, reattach, procedures.RenewLease, false, &conclavev1.RenewLeaseRequest{
		Namespace: c.namespaceAddress(),
		LeaseId:   int64(id),
		Check:     check,
	})
	if err != nil {
		e := fromWire(err)
		if ctx.Err() == nil && e.retryable() && e.retryOtherNode() {
			c.endpoints.failOver(at)
		}
		return nil, e
	}
	c.answered()
	return res, nil
}
