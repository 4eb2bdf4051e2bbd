package replica

import (
	"context"
	"errors"
	"io"

	dbsm "github.com/lni/dragonboat/v4/statemachine"
)

// Save writes a snapshot that has everything that was acknowledged before the call.
func (r *Replica) Save(ctx context.Context, out io.Writer) error {
	return r.save(ctx, func(token any) error { return r.machine.SaveSnapshot(token, out, ctx.Done()) })
}

// SaveNamespace is Save for one namespace, whose history begins at revision from.
func (r *Replica) SaveNamespace(ctx context.Context, namespace uint32, from int64, out io.Writer) error {
	return r.save(ctx, func(token any) error { return r.machine.SaveNamespace(token, namespace, from, out, ctx.Done()) })
}

func (r *Replica) save(ctx context.Context, write func(token any) error) error {
	if err := r.CatchUp(ctx); err != nil {
		return err
	}
	token, err := r.machine.PrepareSnapshot()
	if err != nil {
		return err
	}
	err = write(token)
	if errors.Is(err, dbsm.ErrSnapshotStopped) {
		return context.Cause(ctx)
	}
	return err
}
