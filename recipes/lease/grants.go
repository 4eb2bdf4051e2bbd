package lease

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A grant is something that a session holds under a token: a mutex or a share of one, a term, a
// claim, a round of a barrier, or a share of partitions. The queries in this file cost a few
// point reads for each grant, whatever other sessions hold.

// grantsPage is how many owned items one page of a session's grants covers.
const grantsPage = 10_000

// heldToken returns the token with which a session holds the resource of a grant, or 0.
func heldToken(r core.Reader, leaseID int64, g *queryv1.Grant) int64 {
	if recipe := r.Recipes().Granting(g.GetThing()); recipe != nil {
		return recipe.HeldToken(r, leaseID, g)
	}
	return 0
}

// grantOf returns the grant that an owned item stands for, with its current token.
func grantOf(r core.Reader, leaseID int64, p core.OwnedItem) *queryv1.Grant {
	g := &queryv1.Grant{Thing: p.Thing, Name: p.Name, Token: p.Ticket, JobId: p.Job, Slot: p.Slot}
	g.Token = heldToken(r, leaseID, g)
	return g
}

// explainLoss returns what the state records about a lost grant. held is its heldToken.
func explainLoss(r core.Reader, g *queryv1.Grant, held int64) *queryv1.LostGrant {
	lost := &queryv1.LostGrant{Grant: g}
	if recipe := r.Recipes().Granting(g.GetThing()); recipe != nil && recipe.ExplainLoss != nil {
		recipe.ExplainLoss(r, lost, held)
	}
	return lost
}

// lostGrants returns the grants that a session does not hold. It compares them with the state,
// so it finds a loss however that came about.
func lostGrants(r core.Reader, leaseID int64, grants []*queryv1.Grant) (lost []*queryv1.LostGrant) {
	for _, g := range grants {
		if held := heldToken(r, leaseID, g); held == 0 || held != g.GetToken() {
			lost = append(lost, explainLoss(r, g, held))
		}
	}
	return lost
}

// listGrants returns a page of a session's grants, and where the next page begins.
func listGrants(r core.Reader, leaseID int64, from []byte) (grants []*queryv1.Grant, next []byte) {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	end, seen := keys.After(prefix), 0
	r.Scan(append(prefix, from...), end, func(key, _ []byte) bool {
		entry := key[len(prefix):]
		entries := core.Itemized(r, entry)
		if seen += len(entries); seen > grantsPage {
			next = entry
			return false
		}
		for _, entry := range entries {
			if t := r.Recipes().Owned(core.OwnedKind(entry[0])); t == nil || t.Role != core.Granted {
				continue
			}
			if g := grantOf(r, leaseID, core.ReadOwnedItem(r, entry)); g.Token != 0 { // a broken membership is no grant
				grants = append(grants, g)
			}
		}
		return true
	})
	return grants, next
}
