package conclave

import (
	"context"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// GrantKind is the type of resource that a Grant is for.
type GrantKind string

// The kinds of grants.
const (
	GrantMutex      GrantKind = "mutex"
	GrantElection   GrantKind = "election"
	GrantClaim      GrantKind = "claim"
	GrantBarrier    GrantKind = "barrier"
	GrantPartitions GrantKind = "partitions"
)

var grantKinds = map[conclavev1.Lost_Kind]GrantKind{
	conclavev1.Lost_KIND_MUTEX:      GrantMutex,
	conclavev1.Lost_KIND_ELECTION:   GrantElection,
	conclavev1.Lost_KIND_CLAIM:      GrantClaim,
	conclavev1.Lost_KIND_BARRIER:    GrantBarrier,
	conclavev1.Lost_KIND_PARTITIONS: GrantPartitions,
}

// Grant describes something that a session holds.
type Grant struct {
	Kind GrantKind
	// Name is the name of the mutex, election, queue, barrier or partition group.
	Name string
	// Token is the token, term, receipt or round; for partitions, the revision of the share.
	Token Token
	// Job is set for a claim, Slot for a hold of a shared mutex.
	Job  JobID
	Slot int
}

// Grants returns what the session holds according to the service, for example after
// AttachSession. It needs no permission, and takes one call for each 10,000 grants. It fails
// with ErrNotUpgraded if the node's version cannot list grants.
func (s *Session) Grants(ctx context.Context) ([]Grant, error) {
	var all []Grant
	for from := []byte(nil); ; {
		res, err := read(ctx, s.client, procedures.GetLease, &conclavev1.GetLeaseRequest{
			Namespace: s.client.namespaceAddress(), LeaseId: int64(s.id), Grants: true, GrantsFrom: from,
		})
		if err == nil && res.GetChecked() == nil {
			err = &Error{Reason: reasonUnimplemented, Message: "the node cannot list grants; upgrade it", unknownCall: true}
		}
		if err != nil {
			return nil, withOp(err, "list the grants of session %d", s.id)
		}
		for _, g := range res.GetGrants() {
			all = append(all, Grant{grantKinds[g.GetKind()], g.GetName(), Token(g.GetToken()), JobID(g.GetJobId()), int(g.GetSlot())})
		}
		if from = res.GetNextGrants(); len(from) == 0 {
			return all, nil
		}
	}
}
