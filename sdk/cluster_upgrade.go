package conclave

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// Upgrade is the state of a cluster's rolling upgrade.
type Upgrade struct {
	// ActiveFormat is the command format in use, and NewestFormat the newest that any node supports.
	ActiveFormat, NewestFormat int
	// Finalized reports whether the newest format is active. If not, any node can be rolled back to a
	// version that supports ActiveFormat.
	Finalized bool
	// Blocked is why the upgrade cannot be finalized now. It is empty if it can, or is finalized.
	Blocked string
	// FinalizeIn is the time until automatic finalization, nil if none is scheduled.
	FinalizeIn *time.Duration
	Nodes      []UpgradeNode
}

// UpgradeNode is a member and the binary that it runs.
type UpgradeNode struct {
	Name, Version string
	// Format is the newest command format that it supports, 0 if it is unreachable.
	Format int
}

// Upgrade returns the state of the upgrade as one node sees it. It needs no quorum, and fails with
// ErrNotUpgraded if no endpoint supports the call.
func (c *Client) Upgrade(ctx context.Context) (Upgrade, error) {
	res, err := call.Retry(ctx, &call.Attempts{Client: c.calls, Effect: call.Reads, Optional: true}, procedures.GetUpgrade, &conclavev1.GetUpgradeRequest{})
	return upgradeFrom(res.GetUpgrade()), withOp(err, "get the upgrade's status")
}

// FinalizeUpgrade activates the newest command format. Nodes cannot be rolled back afterwards. It
// fails unless all nodes are running and support that format.
func (c *Client) FinalizeUpgrade(ctx context.Context) (Upgrade, error) {
	res, err := call.Retry(ctx, &call.Attempts{Client: c.calls, Effect: call.Repeats, Optional: true}, procedures.FinalizeUpgrade, &conclavev1.FinalizeUpgradeRequest{})
	return upgradeFrom(res.GetUpgrade()), withOp(err, "finalize the upgrade")
}

func upgradeFrom(u *conclavev1.Upgrade) Upgrade {
	out := Upgrade{
		ActiveFormat: int(u.GetActiveFormat()), NewestFormat: int(u.GetNewestFormat()), Finalized: u.GetFinalized(), Blocked: u.GetBlocked(),
		Nodes: each(u.GetNodes(), func(n *conclavev1.UpgradeNode) UpgradeNode {
			return UpgradeNode{Name: n.GetName(), Version: n.GetVersion(), Format: int(n.GetFormat())}
		}),
	}
	if u.GetFinalizeIn() != nil {
		out.FinalizeIn = new(u.GetFinalizeIn().AsDuration())
	}
	return out
}
