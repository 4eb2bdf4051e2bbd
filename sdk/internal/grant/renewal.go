package grant

import (
	"context"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// sessionRenewal is one attempt to renew a session's lease and confirm its grants.
type sessionRenewal struct {
	session  *Session
	at       *call.Node
	asked    []OpenGrant
	routine  bool
	response *conclavev1.RenewLeaseResponse
	// These replace all connections to the node, and only those for renewals.
	reconnect, reconnectRenewals func()
}

func (s *Session) newRenewal(routine bool) renewal {
	return s.renewalAt(s.client.Endpoints.Pick(), routine)
}

func (s *Session) renewalAt(at *call.Node, routine bool) renewal {
	s.renewals.begin()
	return &sessionRenewal{
		session: s, at: at, asked: s.Grants.Snapshot(), routine: routine,
		reconnect: at.Reconnector(), reconnectRenewals: at.RenewalsReconnector(),
	}
}

// next goes to the next node. If that has not responded to an earlier attempt either, it gets a new connection,
// because one endpoint can stand for several nodes.
func (r *sessionRenewal) next(open []renewal) renewal {
	at := r.session.client.Endpoints.After(r.at)
	for _, earlier := range open {
		if slow := earlier.(*sessionRenewal); slow.at == at {
			slow.reconnectRenewals()
		}
	}
	return r.session.renewalAt(at, false)
}

// send has hold-until as its deadline. A node without a leader would otherwise keep the request, and
// later renew the lease of a session that has been given up.
func (r *sessionRenewal) send(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.session.Deadline.Left())
	defer cancel()
	check := checkOf(r.asked[:min(len(r.asked), maxChecked)])
	wasBroken := r.session.Deadline.watchOutages()
	r.response, err = r.session.client.RenewOnce(ctx, r.at, &conclavev1.RenewLeaseRequest{
		LeaseId: r.session.id, Check: check, Routine: r.routine, Instances: r.routine && r.session.hasInstances.Load(),
	})
	if r.response.GetDisconnected() { // rule 8 of presence streams
		if !wasBroken() {
			r.session.Deadline.Stop(r.session.client.Errors.Of(r.session.lostByDisconnect("the nodes saw both presence streams close")))
		}
		return r.session.client.Errors.New(fault.Unavailable, "the session is disconnected")
	}
	return err
}

func (r *sessionRenewal) overtaken() {
	r.reconnect()
	r.session.client.Endpoints.FailOver(r.at)
}

// finish ends the session if another cluster has responded. That one may have its lease, and yet have
// given what it holds to others: it was made from an older state.
func (r *sessionRenewal) finish() (time.Duration, error) {
	s, renewed := r.session, r.response
	s.renewals.acknowledged(renewed.GetRevision())
	s.instancesDigest.Store(renewed.GetInstancesDigest())
	if s.cluster == 0 {
		s.cluster = renewed.GetClusterId()
	}
	if renewed.GetClusterId() != 0 && renewed.GetClusterId() != s.cluster {
		return 0, s.clusterReplaced()
	}
	return renewed.GetTtl().AsDuration(), s.confirmRenewal(r.asked, renewed.GetChecked())
}

// InstancesDigest returns what the last renewal has reported about the session's instances, or 0 if that is unknown.
// Renewals ask for it from the first call on.
func (s *Session) InstancesDigest() uint64 {
	s.hasInstances.Store(true)
	return s.instancesDigest.Load()
}

// clusterReplaced records that another cluster has responded, and returns the error that ends the session.
func (s *Session) clusterReplaced() error {
	s.MarkLapsed()
	return s.client.Errors.New(fault.LeaseNotFound, "the cluster in which the session was opened has been replaced by another one")
}
