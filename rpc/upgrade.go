package rpc

import (
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

type upgradeHandler struct{ *core }

// calls are the unary calls of UpgradeService.
func (h upgradeHandler) calls() []*procedure {
	return []*procedure{
		calling(procedures.GetUpgrade, h.GetUpgrade),
		calling(procedures.FinalizeUpgrade, h.FinalizeUpgrade),
	}
}

func (h upgradeHandler) GetUpgrade(ctx context.Context, _ *conclavev1.GetUpgradeRequest) (*conclavev1.GetUpgradeResponse, error) {
	state, err := h.rights.Upgrade(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	return &conclavev1.GetUpgradeResponse{Upgrade: upgradeState(state)}, nil
}

func (h upgradeHandler) FinalizeUpgrade(ctx context.Context, _ *conclavev1.FinalizeUpgradeRequest) (*conclavev1.FinalizeUpgradeResponse, error) {
	state, err := h.rights.FinalizeUpgrade(ctx)
	if errors.Is(err, api.ErrUnavailable) {
		f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN, "the request timed out; run `conclave upgrade status` to see whether it took effect")
		f.Cause = err
		return nil, f
	}
	if err != nil {
		return nil, apierror.Undecided(ctx, err)
	}
	return &conclavev1.FinalizeUpgradeResponse{Upgrade: upgradeState(state)}, nil
}

func upgradeState(state cluster.Upgrade) *conclavev1.Upgrade {
	out := &conclavev1.Upgrade{ActiveFormat: state.Active, NewestFormat: state.Newest, Finalized: state.Finalized(), Blocked: state.Blocked}
	if state.FinalizeIn != nil {
		out.FinalizeIn = durationpb.New(*state.FinalizeIn)
	}
	for _, node := range state.Nodes {
		out.Nodes = append(out.Nodes, &conclavev1.UpgradeNode{Name: node.Name, Version: node.Version, Format: node.Format})
	}
	return out
}
