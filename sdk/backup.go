package conclave

import (
	"context"
	"errors"
	"io"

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
		return at, fault.NoResponse("no response", err).Err()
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
		return 0, withOp(fault.From(err).Err(), "restore namespace %q", c.Namespace())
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
