package router

import (
	"errors"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// routerAt returns the router of a cluster whose nodes support a command format.
func routerAt(format uint32) *Router {
	known := catalog.New(catalog.Options{})
	known.Expect(map[string]*logv1.Node{"n1": {Name: "n1", Format: format}})
	return &Router{catalog: known}
}

// Promise S4: until all nodes know that a job can be returned without having failed, it is
// returned as before.
func TestJobsAreReturnedDuringAnUpgrade(t *testing.T) {
	for format, want := range map[uint32]bool{3: false, 4: true} {
		nack := &logv1.NackJob{Queue: "q", JobId: 1, Receipt: 2, NotFailed: true}
		cmd := &logv1.Command{Body: &logv1.Command_NackJob{NackJob: nack}}
		encoded, err := cmd.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		encoded, err = routerAt(format).downgrade(cmd, encoded)
		var logged logv1.Command
		if err != nil || logged.UnmarshalVT(encoded) != nil || logged.GetNackJob().GetNotFailed() != want || logged.GetNackJob().GetReceipt() != 2 {
			t.Errorf("format %d: %v, %v", format, &logged, err)
		}
	}
}

// Promise S4: workers claim jobs during an upgrade, and confirm claims once all nodes can.
func TestClaimsAreConfirmedAfterAnUpgrade(t *testing.T) {
	for format, want := range map[uint32]bool{6: false, 7: true} {
		cmd := &logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: "q", Confirms: true}}}
		encoded, err := cmd.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		encoded, err = routerAt(format).downgrade(cmd, encoded)
		var logged logv1.Command
		if err != nil || logged.UnmarshalVT(encoded) != nil || logged.GetClaimJobs().GetConfirms() != want {
			t.Errorf("format %d: %v, %v", format, &logged, err)
		}
	}
}

// Promise S4: a job fails during an upgrade, also in a transaction, and keeps its stack once all nodes can.
func TestStacksAreStoredAfterAnUpgrade(t *testing.T) {
	for format, want := range map[uint32]string{13: "", 14: "main.go:1"} {
		cmd := &logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{
			{Op: &logv1.TxnOp_NackJob{NackJob: &logv1.NackJob{Queue: "q", Stack: "main.go:1"}}},
			{Op: &logv1.TxnOp_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: "q", Confirms: true}}},
		}}}}
		encoded, err := cmd.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		encoded, err = routerAt(format).downgrade(cmd, encoded)
		var logged logv1.Command
		if err != nil || logged.UnmarshalVT(encoded) != nil {
			t.Fatalf("format %d: %v", format, err)
		}
		if ops := logged.GetTxn().GetSuccess(); ops[0].GetNackJob().GetStack() != want || !ops[1].GetClaimJobs().GetConfirms() {
			t.Errorf("format %d: %v", format, &logged)
		}
	}
}

// Promise S4: a break works during an upgrade, and records its user once all nodes can.
func TestUserOfABreakIsLoggedAfterAnUpgrade(t *testing.T) {
	for format, want := range map[uint32]string{4: "", 5: "", 6: "ann"} {
		cmd := &logv1.Command{UserName: "ann", Body: &logv1.Command_BreakBarrier{BreakBarrier: &logv1.BreakBarrier{Name: "b"}}}
		encoded, err := cmd.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		encoded, err = routerAt(format).downgrade(cmd, encoded)
		var logged logv1.Command
		if (err != nil) != (format < 5) || logged.UnmarshalVT(encoded) != nil || logged.GetUserName() != want { // barriers need format 5
			t.Errorf("format %d: %v, %v", format, &logged, err)
		}
	}
}

// Peers report members without their formats. That must not be taken for a cluster of old versions.
func TestNoDowngradeWithoutTheCurrentMembers(t *testing.T) {
	joining := &Router{catalog: catalog.New(catalog.Options{Identity: datadir.Identity{Name: "n3", Generation: 1, Join: true}})}
	joining.catalog.Expect(map[string]*logv1.Node{"n1": {Name: "n1"}, "n2": {Name: "n2"}, "n3": {Name: "n3", Generation: 1}})
	behind := routerAt(7)
	behind.catalog.Hear([]*peerv1.IdentifiedNode{{Name: "n2", Generation: 1}, {Name: "n3", Generation: 1}})
	for name, r := range map[string]*Router{"joining": joining, "behind": behind} {
		for _, cmd := range []*logv1.Command{
			{Body: &logv1.Command_NackJob{NackJob: &logv1.NackJob{Queue: "q", NotFailed: true}}},
			{Body: &logv1.Command_BreakBarrier{BreakBarrier: &logv1.BreakBarrier{Name: "b"}}},
			{Body: &logv1.Command_AckJob{AckJob: &logv1.AckJob{Queue: "q"}}},
		} {
			encoded, err := cmd.MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			var want error
			if cmd.GetAckJob() == nil { // which every version supports
				want = api.ErrUnavailable
			}
			if _, err := r.downgrade(cmd, encoded); !errors.Is(err, want) {
				t.Errorf("%s: %v: got %v, want %v", name, cmd, err, want)
			}
		}
	}
}
