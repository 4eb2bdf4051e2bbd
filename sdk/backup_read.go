package conclave

import (
	"context"
	"io"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// backupFileVersion is the newest version of the backup file that the CLI of this release reads.
const backupFileVersion = 2

// BackupOptions selects what ReadBackup reads.
type BackupOptions struct {
	// All selects the whole cluster instead of the client's namespace.
	All bool
	// From is the revision at which the namespace's key history begins; 0 is all of it.
	From Revision
	// Rescue reads the namespace from its most complete reachable replica, without a quorum. The backup
	// may then lack acknowledged writes, and contain unacknowledged ones.
	Rescue bool
	// Stall is the timeout for a node that sends no data. 0 means no timeout.
	Stall time.Duration
	// Progress, if set, receives the number of bytes read and an estimate of those remaining.
	Progress func(done, remaining int64)
}

// ReadBackup passes a backup to store, which must read it to the end. The cluster counts it as a
// success only after ConfirmBackup. ReadBackup does not retry, but after an error the client's next
// call goes to another endpoint, and its other backups at the first one end.
func (c *Client) ReadBackup(ctx context.Context, opts BackupOptions, store func(io.Reader) error) error {
	if opts.All && (opts.Rescue || opts.From != 0) {
		return fault.Invalidf("From and Rescue apply only to the backup of a namespace")
	}
	streaming, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	in, out := io.Pipe()
	used := make(chan *call.Node, 1)
	go func() {
		at, err := c.streamBackup(streaming, opts, out)
		if err != nil {
			cancel(err) // the first cause is kept
		}
		_ = out.CloseWithError(err)
		used <- at
	}()
	stalled := &Error{Reason: fault.Unavailable, Message: "the node sent no data for " + opts.Stall.String()}
	if err := store(stallReader{in, opts.Stall, func() { cancel(stalled) }}); err != nil {
		cancel(err)
	}
	_ = in.Close()
	at := <-used
	err := context.Cause(streaming)
	if err != nil && !call.EndedByCaller(ctx) {
		c.calls.Endpoints.FailOver(at)
	}
	if opts.All {
		return withOp(err, "back up the cluster")
	}
	return withOp(err, "back up namespace %q", c.Namespace())
}

func (c *Client) streamBackup(ctx context.Context, opts BackupOptions, out io.Writer) (at *call.Node, err error) {
	if opts.All {
		at, err = backup(ctx, c, (*call.Streams).Backup, &conclavev1.BackupRequest{WillConfirm: true, FileVersion: backupFileVersion}, out, opts.Progress)
	} else {
		at, err = backup(ctx, c, (*call.Streams).BackupNamespace, &conclavev1.BackupNamespaceRequest{
			Namespace: c.namespaceAddress(), FromRevision: int64(opts.From), WillConfirm: true, Rescue: opts.Rescue,
			FileVersion: backupFileVersion,
		}, out, opts.Progress)
	}
	return at, err
}

// stallReader calls stalled if a read takes longer than limit, unless that is 0.
type stallReader struct {
	in      io.Reader
	limit   time.Duration
	stalled func()
}

// Read implements io.Reader.
func (r stallReader) Read(into []byte) (int, error) {
	if r.limit > 0 {
		defer time.AfterFunc(r.limit, r.stalled).Stop()
	}
	return r.in.Read(into)
}

// StoredBackup describes a backup that is verified and stored.
type StoredBackup struct {
	// All reports whether it has the whole cluster.
	All bool
	// ClusterID, unless it is 0, makes any other cluster reject the confirmation.
	ClusterID uint64
	// Made is when it was taken; the zero time is now.
	Made time.Time
	// Period, unless it is 0, is the time between two backups. It decides when the next one is overdue.
	Period time.Duration
}

// ConfirmBackup makes a backup count as a success in the cluster's metrics.
func (c *Client) ConfirmBackup(ctx context.Context, stored StoredBackup) error {
	req := &conclavev1.ConfirmBackupRequest{ClusterId: stored.ClusterID, All: stored.All}
	if !stored.Made.IsZero() {
		req.Made = timestamppb.New(stored.Made)
	}
	if stored.Period > 0 {
		req.Period = durationpb.New(stored.Period)
	}
	// A repetition has no effect.
	_, err := call.Do(ctx, c.calls, call.Reads, procedures.ConfirmBackup, req)
	return withOp(err, "confirm the backup")
}
