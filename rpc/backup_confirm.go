package rpc

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

type backupHandler struct{ *core }

// calls are the unary calls of BackupService.
func (h backupHandler) calls() []*procedure {
	return []*procedure{calling(procedures.ConfirmBackup, h.ConfirmBackup)}
}

func (h backupHandler) ConfirmBackup(ctx context.Context, req *conclavev1.ConfirmBackupRequest) (*conclavev1.ConfirmBackupResponse, error) {
	made := time.Now()
	if req.GetMade() != nil {
		if !req.GetMade().IsValid() {
			return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "made is not a valid time")
		}
		made = req.GetMade().AsTime()
	}
	if err := h.cluster.ConfirmBackup(ctx, req.GetClusterId(), req.GetAll(), made, req.GetPeriod().AsDuration()); err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	return &conclavev1.ConfirmBackupResponse{}, nil
}

// countSent records a backup whose client does not confirm it.
func (h clusterHandler) countSent(ctx context.Context, all bool) {
	_ = h.cluster.ConfirmBackup(ctx, 0, all, time.Now(), 0) // an uncounted backup is still complete
}
