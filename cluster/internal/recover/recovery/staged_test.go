package recovery

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/internal/format/backup"
)

func TestCanceledStagingIsNoInternalError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, stopped := range []error{dbsm.ErrOpenStopped, dbsm.ErrSnapshotStopped} {
		if err := StagingError(ctx, fmt.Errorf("staging: %w", stopped)); !errors.Is(err, context.Canceled) {
			t.Errorf("%v became %v", stopped, err)
		}
	}
	if err := StagingError(ctx, nil); err != nil {
		t.Errorf("a success became %v", err)
	}
}

func TestOnlyBadRecordsAreDamage(t *testing.T) {
	if err := panicError("recipes: record 01 does not decode"); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("a bad record gave %v", err)
	}
	if err := panicError(fmt.Errorf("write: %w", syscall.ENOSPC)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk gave %v", err)
	}
	withoutMachine := new(Staged).Refound(1, 0)
	for _, err := range []error{panicError("store: background write: input/output error"), withoutMachine} {
		if err == nil || errors.Is(err, backup.ErrDamaged) {
			t.Errorf("a failure of the node gave %v", err)
		}
	}
}
