package conclave

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Backup writes the state of the whole cluster: keys with their history, leases, locks, elections,
// queues, services, users and roles. Each shard is a consistent snapshot from after the call began.
// After an error, the output is incomplete, and Backup does not retry. If progress is not nil, it
// receives the number of bytes written and an estimate of those remaining. The node counts the backup
// as a success once it is sent; see ReadBackup for one that counts only when it is stored.
func (c *Client) Backup(ctx context.Context, out io.Writer, progress func(done, remaining int64)) error {
	_, err := backup(ctx, c, (*call.Streams).Backup, &conclavev1.BackupRequest{FileVersion: backupFileVersion}, out, progress)
	return withOp(err, "back up the cluster")
}

// BackupNamespace writes a consistent snapshot of the client's namespace from after the call began.
// The key history starts at revision from, or at the oldest retained revision if from is 0. Errors and
// progress are as for Backup.
func (c *Client) BackupNamespace(ctx context.Context, out io.Writer, from Revision, progress func(done, remaining int64)) error {
	req := &conclavev1.BackupNamespaceRequest{Namespace: c.namespaceAddress(), FromRevision: int64(from), FileVersion: backupFileVersion}
	_, err := backup(ctx, c, (*call.Streams).BackupNamespace, req, out, progress)
	return withOp(err, "back up namespace %q", c.Namespace())
}

// backup writes what a method streams, and returns the node that it used.
func backup[Req, Res any, P interface {
	*Res
	GetData() []byte
	GetRemaining() int64
}, S call.Incoming[Res]](ctx context.Context, c *Client, method func(*call.Streams, context.Context, *Req) (S, error),
	req *Req, out io.Writer, progress func(done, remaining int64),
) (*call.Node, error) {
	var (
		done   int64
		failed error
	)
	at, _, err := call.Receive(ctx, c.calls, method, req, func(part *Res) bool {
		res := P(part)
		if _, failed = out.Write(res.GetData()); failed != nil {
			return false
		}
		done += int64(len(res.GetData()))
		if progress != nil {
			progress(done, res.GetRemaining())
		}
		return true
	})
	if failed != nil {
		return at, failed
	}
	if errors.Is(err, call.ErrEvicted) {
		return at, errorOf(fault.NoResponse("no response", err))
	}
	if err != nil {
		c.calls.FailOverAfter(ctx, at, err)
	}
	return at, err
}

// restoreBytes is how much of a backup is sent in one message.
const restoreBytes = 256 << 10

// RestoreNamespace restores the output of BackupNamespace into the client's namespace, which must not
// be in use and is created if necessary. The data becomes visible when the restore is complete. It
// returns the new revision, which is at least bump above the backup's and above all earlier revisions
// of the namespace. Grants from the time of the backup are no longer valid. It does not retry, but is
// safe to call again after an error.
func (c *Client) RestoreNamespace(ctx context.Context, in io.Reader, bump int64) (Revision, error) {
	at, ctx, stop := c.calls.Endpoints.Attach(ctx)
	defer stop()
	failed := func(err error) (Revision, error) {
		c.calls.FailOverAfter(ctx, at, err)
		return 0, withOp(errorOf(fault.From(err)), "restore namespace %q", c.Namespace())
	}
	if c.calls.User != nil { // in cannot be read twice, so the first attempt needs a valid token
		if err := c.calls.LogIn(ctx, at, max(c.calls.RequestTimeout, call.MinLoginTimeout), c.calls.User.Count()); err != nil {
			return failed(err)
		}
	}
	stream, err := at.Long.RestoreNamespace(ctx)
	if err != nil {
		return failed(err)
	}
	req := &conclavev1.RestoreNamespaceRequest{Namespace: c.Namespace(), BumpRevision: bump}
	for buffer, sent := make([]byte, restoreBytes), error(nil); sent == nil; {
		n, err := io.ReadFull(in, buffer)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, err // the stream is cut off, so nothing is restored
		}
		req.Data = buffer[:n]
		if sent = stream.Send(req); err != nil {
			break
		}
		req = &conclavev1.RestoreNamespaceRequest{}
	}
	res, err := stream.CloseAndReceive() // says why the node took no more
	if err != nil {
		return failed(err)
	}
	return Revision(res.GetRevision()), nil
}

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
		return invalidf("From and Rescue apply only to the backup of a namespace")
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
