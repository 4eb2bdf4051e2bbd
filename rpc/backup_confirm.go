package rpc

import (
	"context"
	"io"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rights"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// backupKeeper has the methods for backups that the released interface Cluster lacks.
type backupKeeper interface {
	ConfirmPeriodicBackup(ctx context.Context, clusterID uint64, all bool, made time.Time, period time.Duration) error
	RescueNamespace(ctx context.Context, name string, out io.Writer) error
}

var _, _ backupKeeper = (*cluster.Cluster)(nil), (*rights.Guard)(nil)

var errNoBackupKeeper = apierror.New(conclavev1.ErrorReason_ERROR_REASON_WRONG_STATE, "this server cannot confirm or rescue backups")

type backupHandler struct{ *core }

// calls are the unary calls of BackupService.
func (h backupHandler) calls() []*procedure {
	return []*procedure{calling(procedures.ConfirmBackup, h.ConfirmBackup)}
}

func (h backupHandler) ConfirmBackup(ctx context.Context, req *conclavev1.ConfirmBackupRequest) (*conclavev1.ConfirmBackupResponse, error) {
	keeper, ok := h.cluster.(backupKeeper)
	if !ok {
		return nil, errNoBackupKeeper
	}
	made := time.Now()
	if req.GetMade() != nil {
		if !req.GetMade().IsValid() {
			return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "made is not a valid time")
		}
		made = req.GetMade().AsTime()
	}
	if err := keeper.ConfirmPeriodicBackup(ctx, req.GetClusterId(), req.GetAll(), made, req.GetPeriod().AsDuration()); err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	return &conclavev1.ConfirmBackupResponse{}, nil
}

// countSent records a backup whose client does not confirm it. Otherwise, the backups of released
// clients would all be overdue.
func (h clusterHandler) countSent(ctx context.Context, all bool) {
	if keeper, ok := h.cluster.(backupKeeper); ok {
		_ = keeper.ConfirmPeriodicBackup(ctx, 0, all, time.Now(), 0) // an uncounted backup is still complete
	}
}
