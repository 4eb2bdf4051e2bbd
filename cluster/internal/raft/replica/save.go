package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/api"
)

// saveBufferBytes is the size of the writes of a save.
const saveBufferBytes = 1 << 20

var errSaveEnded = fmt.Errorf("%w: the replica was stopped or quarantined", api.ErrUnavailable)

// Save writes a snapshot of what the replica has applied. It needs no quorum; for a current one, call CatchUp first.
func (r *Replica) Save(ctx context.Context, out io.Writer) error {
	return r.save(ctx, out, func(token any, out io.Writer) error { return r.machine.Machine.SaveSnapshot(token, out, ctx.Done()) })
}

// SaveNamespace is Save for one namespace, whose history begins at revision from.
func (r *Replica) SaveNamespace(ctx context.Context, namespace uint32, from int64, out io.Writer) error {
	return r.save(ctx, out, func(token any, out io.Writer) error {
		return r.machine.SaveNamespace(token, namespace, from, out, ctx.Done())
	})
}

// save writes through a pipe, so that the replica can close while out blocks.
func (r *Replica) save(ctx context.Context, out io.Writer, write func(token any, out io.Writer) error) error {
	from, to := io.Pipe()
	var writing sync.WaitGroup
	defer writing.Wait()
	defer from.CloseWithError(errSaveEnded)
	defer context.AfterFunc(r.machine.usable, func() { to.CloseWithError(errSaveEnded) })()
	writing.Go(func() {
		r.machine.saving.RLock()
		defer r.machine.saving.RUnlock()
		token, err := r.machine.Machine.PrepareSnapshot()
		if err == nil {
			err = write(token, to)
		}
		to.CloseWithError(err)
	})
	_, err := io.CopyBuffer(out, from, make([]byte, saveBufferBytes))
	switch {
	case err != nil && r.machine.usable.Err() != nil:
		return errSaveEnded
	case errors.Is(err, dbsm.ErrSnapshotStopped):
		return context.Cause(ctx)
	}
	return err
}
