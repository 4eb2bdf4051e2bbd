package rpc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
)

const (
	// backupBytes is how much of a backup goes into a message.
	backupBytes = 256 << 10
	// backupPatience is how long a client may neither read nor write. A backup keeps files on
	// the node's disk that it would otherwise delete.
	backupPatience = 5 * time.Minute
)

// errStalled ends a backup or a restoration whose client does nothing.
var errStalled = apierror.New(conclavev1.ErrorReason_ERROR_REASON_WAIT_TIMEOUT,
	"timed out: no data was transferred for %s; start again, and use a file if the other end of the pipe is slow", backupPatience)

// Backup streams the state of the whole cluster.
func (h clusterHandler) Backup(ctx context.Context, req *conclavev1.BackupRequest, stream sender[*conclavev1.BackupResponse]) error {
	if err := checkFileVersion(req.GetFileVersion()); err != nil {
		return err
	}
	if err := streamlimit.Backup(ctx); err != nil {
		return err
	}
	write := func(out io.Writer) error { return h.cluster.Backup(ctx, out) }
	err := pump(ctx, write, backupSender(h.cluster.BackupBytes(""), func(data []byte, remaining int64) error {
		return stream.Send(&conclavev1.BackupResponse{Data: data, Remaining: remaining})
	}))
	if err == nil && !req.GetWillConfirm() {
		h.countSent(ctx, true)
	}
	return err
}

// checkFileVersion rejects a client that states that it cannot read this node's backups.
func checkFileVersion(newest uint32) error {
	if newest != 0 && newest < backup.Version {
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "backups have file version %d; upgrade the client", backup.Version)
	}
	return nil
}

// BackupNamespace streams what a namespace has.
func (h clusterHandler) BackupNamespace(ctx context.Context, req *conclavev1.BackupNamespaceRequest, stream sender[*conclavev1.BackupNamespaceResponse]) error {
	if err := asked(req, func(c *check) { c.revision("from_revision", req.GetFromRevision()) }); err != nil {
		return err
	}
	if err := checkFileVersion(req.GetFileVersion()); err != nil {
		return err
	}
	name := cmp.Or(req.GetNamespace(), api.DefaultNamespace)
	if req.GetRescue() && req.GetFromRevision() != 0 {
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "rescue and from_revision cannot both be set")
	}
	if err := streamlimit.Backup(ctx); err != nil {
		return err
	}
	write := func(out io.Writer) error {
		if req.GetRescue() {
			return h.cluster.RescueNamespace(ctx, name, out)
		}
		return h.cluster.BackupNamespace(ctx, name, req.GetFromRevision(), out)
	}
	err := pump(ctx, write, backupSender(h.cluster.BackupBytes(name), func(data []byte, remaining int64) error {
		return stream.Send(&conclavev1.BackupNamespaceResponse{Data: data, Remaining: remaining})
	}))
	if err == nil && !req.GetWillConfirm() {
		h.countSent(ctx, false)
	}
	return err
}

// backupSender sends a backup of about so many bytes.
func backupSender(remaining int64, send func(data []byte, remaining int64) error) func([]byte) error {
	return func(data []byte) error {
		remaining = max(0, remaining-int64(len(data)))
		return send(data, remaining)
	}
}

// pump sends what write writes, in messages of the same size.
func pump(ctx context.Context, write func(io.Writer) error, send func([]byte) error) error {
	out, in := io.Pipe()
	defer func() { _ = out.Close() }() // ends the other goroutine
	go func() {
		var err error
		defer func() { _ = in.CloseWithError(apierror.Recovered(recover(), err)) }()
		err = write(patientPipe{in, out})
	}()
	for buffer := make([]byte, backupBytes); ; {
		n, err := io.ReadFull(out, buffer)
		// An error that only wraps one of these is that of a broken connection to another node.
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return apierror.Unanswered(ctx, err)
		}
		if n > 0 {
			if err := send(buffer[:n]); err != nil {
				return err
			}
		}
		if err != nil {
			return nil
		}
	}
}

// RestoreNamespace restores the backup of a namespace that the client streams.
func (h clusterHandler) RestoreNamespace(ctx context.Context, stream *connect.ClientStream[conclavev1.RestoreNamespaceRequest]) (*conclavev1.RestoreNamespaceResponse, error) {
	if err := budget.AccountOf(ctx).Stream(streamlimit.Backups, budget.BackupBytes); err != nil {
		return nil, err
	}
	if !stream.Receive() {
		return nil, errors.Join(stream.Err(), apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "the request contains no backup"))
	}
	first := stream.Msg()
	if err := asked(first, func(c *check) { c.restoration(first) }); err != nil {
		return nil, err
	}
	name, bump := first.GetNamespace(), first.GetBumpRevision()
	out, in := io.Pipe()
	res, failed := &conclavev1.RestoreNamespaceResponse{}, make(chan error, 1)
	go func() {
		var err error
		defer func() {
			err = apierror.Recovered(recover(), err)
			_ = out.CloseWithError(err)
			failed <- err
		}()
		res.Revision, err = h.cluster.RestoreNamespace(ctx, name, bump, patientPipe{in, out})
	}()
	_, err := in.Write(first.GetData())
	for err == nil && stream.Receive() {
		_, err = in.Write(stream.Msg().GetData())
	}
	_ = in.CloseWithError(stream.Err()) // nil is the end
	if err := <-failed; err != nil {
		return nil, restoreFailed(ctx, err)
	}
	return res, nil
}

// restoreFailed says whose fault it is that a backup was not restored.
func restoreFailed(ctx context.Context, err error) error {
	for _, fault := range []error{backup.ErrForeign, backup.ErrDamaged, backup.ErrVersion} {
		if errors.Is(err, fault) {
			return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "%s; nothing was restored", err)
		}
	}
	if large, ok := errors.AsType[*api.FitError](err); ok {
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_NO_SPACE, "nothing was restored, because %s", large)
	}
	return apierror.Undecided(ctx, err)
}

// patientPipe is the cluster's end of a pipe. It gives up if the client's end does nothing for
// backupPatience, which frees what the cluster keeps for it even while the client sleeps.
type patientPipe struct {
	in  *io.PipeWriter
	out *io.PipeReader
}

// Write implements io.Writer.
func (p patientPipe) Write(data []byte) (int, error) {
	defer p.wait().Stop()
	return p.in.Write(data)
}

// Read implements io.Reader.
func (p patientPipe) Read(into []byte) (int, error) {
	defer p.wait().Stop()
	return p.out.Read(into)
}

func (p patientPipe) wait() *time.Timer {
	return time.AfterFunc(backupPatience, func() { _ = p.in.CloseWithError(errStalled) })
}
