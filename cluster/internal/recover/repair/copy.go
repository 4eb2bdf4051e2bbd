package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// copyState builds a copy of a peer's state in the directory Rebuilding, and returns its applied index. Unless
// stale is set, it has everything that was committed before the call. Without a peer, the state is empty.
func (l *Local) copyState(ctx context.Context, shard uint64, from api.Peer, stale bool) (index uint64, err error) {
	if err := os.RemoveAll(l.Dir.Rebuilding()); err != nil {
		return 0, err
	}
	if from.URL != "" {
		if err := l.freeSpace(ctx, shard, from); err != nil {
			return 0, err
		}
	}
	machine := l.NewMachine(replica.MachineConfig{Shard: shard, Dir: l.Dir.Rebuilding(), Results: func(uint64, []*logv1.Result) {}, Log: l.Log})
	if _, err = machine.Open(ctx.Done()); err == nil && from.URL != "" {
		err = l.receive(ctx, machine, &peerv1.SaveRequest{ShardId: shard, Stale: stale}, from)
	}
	index = machine.Applied()
	if err := cmp.Or(err, machine.Close()); err != nil {
		return 0, errors.Join(fmt.Errorf("the copy from node %s failed: %w", from.Name, err), os.RemoveAll(l.Dir.Rebuilding()))
	}
	return index, nil
}

// checkCopy returns an error if a log that continues a state from minIndex cannot continue a copy.
func checkCopy(index, minIndex uint64) error {
	if index < minIndex {
		return fmt.Errorf("the copy ends at entry %d, and the Raft log needs entry %d", index, minIndex)
	}
	return nil
}

// freeSpace returns an error unless the copy fits on the disk, if necessary in place of earlier damaged files.
func (l *Local) freeSpace(ctx context.Context, shard uint64, from api.Peer) error {
	size, err := l.Client.SnapshotBytes(ctx, from.URL, shard)
	if err != nil {
		return fmt.Errorf("node %s does not respond: %w", from.Name, err)
	}
	if free, need := l.Space.SpaceFor(size); free < need {
		if _, err := l.discard(true); err != nil {
			return err
		}
	}
	if free, need := l.Space.SpaceFor(size); free < need {
		return fmt.Errorf("the copy needs %d MiB of disk space, and %d MiB are free: free some", need>>20, free>>20)
	}
	return nil
}

func (l *Local) receive(ctx context.Context, machine replica.Machine, req *peerv1.SaveRequest, from api.Peer) error {
	in, out := io.Pipe()
	var receiving sync.WaitGroup
	defer receiving.Wait()
	defer in.CloseWithError(context.Canceled)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	receiving.Go(func() {
		to := &throttledWriter{out, ctx, pause.Throttle{BytesPerSecond: l.CopyRate}}
		_, err := reader.SaveRemote(ctx, from.Name, l.Client.Replicas(from.URL), req, to)
		out.CloseWithError(err)
	})
	return machine.RecoverFromSnapshot(in, ctx.Done())
}

type throttledWriter struct {
	out      io.Writer
	ctx      context.Context
	throttle pause.Throttle
}

// Write implements io.Writer.
func (w *throttledWriter) Write(p []byte) (int, error) {
	if err := w.throttle.Add(w.ctx, len(p)); err != nil {
		return 0, err
	}
	return w.out.Write(p)
}
