package conclave

import (
	"strings"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// Guard is a condition of Txn.If, Put and Delete: the write fails with
// ErrGuardFailed, and has no effect, unless a hold, term or claim is current at
// the commit. A failed guard never leads to the Else branch.
type Guard struct {
	guard *conclavev1.Guard
}

// MutexGuard requires that the mutex is held with the token; see Hold.Guard. For a shared
// hold, use HoldRef.Guard, which includes the slot.
func MutexGuard(name string, token Token) Guard {
	return Guard{&conclavev1.Guard{Hold: &conclavev1.Guard_Mutex{
		Mutex: &conclavev1.MutexGuard{Name: name, Token: int64(token)},
	}}}
}

// ElectionGuard requires that the term is the election's current one; see
// Term.Guard.
func ElectionGuard(name string, term Token) Guard {
	return Guard{&conclavev1.Guard{Hold: &conclavev1.Guard_Election{
		Election: &conclavev1.ElectionGuard{Name: name, Term: int64(term)},
	}}}
}

// ClaimGuard requires that the job is claimed with the receipt; see Job.Guard.
func ClaimGuard(queue string, id JobID, receipt Token) Guard {
	return Guard{&conclavev1.Guard{Hold: &conclavev1.Guard_Claim{
		Claim: &conclavev1.ClaimGuard{Queue: queue, JobId: uint64(id), Receipt: int64(receipt)},
	}}}
}

// PartitionGuard requires that a partition of a group is still assigned with the token; see
// Partition.Guard.
func PartitionGuard(group string, partition int, token Token) Guard {
	return Guard{&conclavev1.Guard{Hold: &conclavev1.Guard_Partition{
		Partition: &conclavev1.PartitionGuard{Name: group, Partition: uint32(narrow(partition)), Token: int64(token)},
	}}}
}

func (g Guard) applyIf(req *conclavev1.TxnRequest)        { req.Guards = append(req.Guards, g.guard) }
func (g Guard) applyPut(req *conclavev1.PutRequest)       { req.Guards = append(req.Guards, g.guard) }
func (g Guard) applyDelete(req *conclavev1.DeleteRequest) { req.Guards = append(req.Guards, g.guard) }

// Namespace returns the address of the namespace that issued the token: "name@id", or "default"
// for the default namespace, which is never recreated. Compare only tokens of the same address.
func (t *tenure) Namespace() string { return t.session.client.NamespaceAddress() }

// NamespaceAddress returns the address of the client's namespace, in the form of [Hold.Namespace].
// Before the first call in that namespace has succeeded, it may return only the name.
func (c *Client) NamespaceAddress() string {
	address := c.namespaceAddress()
	if address == "" || strings.HasPrefix(address, call.DefaultNamespace+"@") {
		return call.DefaultNamespace
	}
	return address
}
