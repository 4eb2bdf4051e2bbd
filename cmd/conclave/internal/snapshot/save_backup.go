package snapshot

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// stallLimit is how long a node may send nothing before a save moves on.
	stallLimit = time.Minute
	// retryPause is the time between two attempts of a save.
	retryPause = 500 * time.Millisecond
)

// saveBackup saves a namespace or the whole cluster, and confirms the backup once it is stored.
func saveBackup(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, path string) (output.Result, error) {
	if !s.hasScope {
		if err := requireComplete(ctx, a, client); err != nil {
			return output.Result{}, err
		}
	}
	saved, err := fetchFromAnyNode(ctx, a, client, s, path)
	if err == nil {
		err = s.runCommand(ctx, a, path)
	}
	if err != nil {
		return output.Result{}, err
	}
	if path == "-" && stdoutFile(a) == nil {
		if s.all {
			a.Notef("a piped backup counts for monitoring only after `conclave snapshot status --confirm` has read the stored copy")
		}
	} else if err := saved.confirm(ctx, a, cmp.Or(s.period, s.every)); err != nil {
		a.Warnf("the backup is stored, but does not count for monitoring: %v", err)
	}
	if ns := saved.header.Namespace; ns != nil && ns.RescuedFrom != "" {
		a.Warnf("the snapshot comes from the replica on node %s, and lacks any writes that only unreachable nodes have", ns.RescuedFrom)
	}
	return saved.result(path), nil
}

// fetchFromAnyNode starts over at the next endpoint when a node fails. There is one attempt more than
// there are endpoints, because the first may go to a leader that is not among them.
func fetchFromAnyNode(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, path string) (savedBackup, error) {
	var reported error
	for left := len(a.Endpoints()); ; left-- {
		saved, began, err := fetch(ctx, a, client, s, path)
		if err == nil || ctx.Err() != nil || !mayBeOfNode(err) {
			return saved, err
		}
		if began && path == "-" {
			a.Warnf("the output is incomplete; only a save to a file can start over at another node")
			return saved, err
		}
		if reported == nil || !hasReason(err, "UNAVAILABLE") { // a dead endpoint explains the least
			reported = err
		}
		if left == 0 {
			break
		}
		a.Warnf("%v; starting over at the next endpoint", err)
		if !pause.For(ctx, retryPause) {
			return saved, ctx.Err()
		}
	}
	return savedBackup{}, reported
}

// mayBeOfNode reports whether another node may succeed: the error is about neither the request nor
// the destination.
func mayBeOfNode(err error) bool {
	if failure, ok := errors.AsType[*conclave.Error](err); ok {
		return !slices.Contains([]conclave.Reason{
			"UNAUTHENTICATED", "PERMISSION_DENIED", "NAMESPACE_NOT_FOUND", "COMPACTED", "FUTURE_REVISION",
		}, failure.Reason)
	}
	return errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrForeign)
}

// fetch stores a backup from one node. began reports whether it wrote anything.
func fetch(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, path string) (saved savedBackup, began bool, err error) {
	show := a.NewProgress()
	defer show.End()
	opts := conclave.BackupOptions{
		All: s.all, From: conclave.Revision(s.from), Rescue: s.rescue,
		Progress: func(done, remaining int64) { show.Bytes("saving", done, done+remaining) },
	}
	if !s.rescue { // which first copies the namespace
		opts.Stall = stallLimit
	}
	err = writeAtomically(a, &s.reserve, path, func(out io.Writer, _ string) error {
		return client.ReadBackup(ctx, opts, func(stream io.Reader) (err error) {
			in := bufio.NewReader(stream)
			if _, err := in.Peek(1); err != nil {
				return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
			}
			began = true
			saved, err = s.copyVerified(out, in)
			return err
		})
	})
	return saved, began, err
}

// copyVerified copies a backup, encrypting it if requested. It fails if the backup is damaged.
func (s *saving) copyVerified(out io.Writer, in io.Reader) (saved savedBackup, err error) {
	tracked := &trackedWriter{out: out}
	err = encrypt(tracked, s.recipients, func(out io.Writer) (err error) {
		saved, err = readBackup(io.TeeReader(in, out))
		return err
	})
	return saved, cmp.Or(tracked.err, err) // a full disk is not a damaged backup
}
