package etcd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/internal/format/archive"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/internal/inventory"
)

const (
	// snapshotBlob is the number of bytes per message.
	snapshotBlob = 32 << 10
	// snapshotLeases is how many leases one query reads.
	snapshotLeases = 10_000
)

var errOmitsJobs = status.Error(codes.FailedPrecondition, "a snapshot in etcd's format would omit jobs or schedules; "+
	"save everything with `conclave snapshot save --all`, or only the keys with `conclave snapshot save --format etcd`")

// Snapshot streams the namespace's keys and leases and the users and roles, as this node has
// them, as a database file of etcd for etcdutl and `conclave snapshot restore`. Its SHA-256
// follows. It is rejected if there are jobs or schedules; anything else that the file lacks is logged.
func (m maintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	ctx, done := m.untilDrained(stream.Context())
	defer done()
	source := &snapshotSource{server: m.Server}
	where, size, err := source.open(ctx)
	if err != nil {
		return err
	}
	// After the revision is chosen: the file must not have keys that were written under
	// authentication, and the state from before it was enabled.
	auth, omitted, err := m.snapshotScope(ctx, where)
	if errors.Is(err, errOmitsJobs) {
		return err
	}
	if err != nil {
		return m.explain(ctx, err)
	}
	dir, err := m.config.Scratch(size)
	if err != nil {
		return status.Error(codes.ResourceExhausted, err.Error())
	}
	defer func() { _ = os.RemoveAll(dir) }()
	began, path := time.Now(), filepath.Join(dir, "db")
	if err := boltfile.Write(ctx, path, boltfile.Header{Revision: source.revision, Auth: auth}, source); err != nil {
		return m.explain(ctx, err)
	}
	file, err := os.Open(path)
	if err != nil {
		return m.explain(ctx, err)
	}
	defer func() { _ = file.Close() }()
	bytes, err := sendSnapshot(stream.Send, file)
	if broken, ok := errors.AsType[brokenStream](err); ok {
		return broken.error
	}
	if err != nil {
		return m.explain(ctx, err)
	}
	m.config.Log.Info().Int64("revision", source.revision).Int64("bytes", bytes).Dur("took", time.Since(began)).Msg("sent a snapshot")
	if len(omitted) > 0 {
		m.config.Log.Warn().Strs("omitted", omitted).Msg("the snapshot in etcd's format omits data; `conclave snapshot save --all` saves everything")
	}
	return nil
}

// snapshotScope returns the users and roles for the caller's snapshot, and what it leaves out.
func (s *Server) snapshotScope(ctx context.Context, where api.Namespace) (state etcdauth.State, omitted []string, err error) {
	var export auth.Export
	if s.config.Rights != nil {
		if export, err = s.config.Rights.ExportAuth(ctx, where, true); err != nil {
			return state, nil, err
		}
	}
	if omits, err := inventory.OmitsJobs(ctx, s.cluster, where, export); omits || err != nil {
		return state, nil, cmp.Or(err, errOmitsJobs)
	}
	omitted, err = inventory.Omitted(ctx, s.cluster, where, inventory.Etcd, export)
	return export.Auth, omitted, err
}

// sendSnapshot sends a file and its SHA-256.
func sendSnapshot(send func(*pb.SnapshotResponse) error, file *os.File) (int64, error) {
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	blob := func(data []byte, left int64) error {
		err := send(&pb.SnapshotResponse{Blob: data, RemainingBytes: uint64(left), Version: boltfile.StorageVersion})
		if err != nil {
			return brokenStream{err}
		}
		return nil
	}
	sum, left := sha256.New(), info.Size()
	for left > 0 {
		data := make([]byte, min(snapshotBlob, left)) // the stream may keep it
		if _, err := io.ReadFull(file, data); err != nil {
			return 0, err
		}
		_, _ = sum.Write(data)
		left -= int64(len(data))
		if err := blob(data, left); err != nil {
			return 0, err
		}
	}
	return info.Size(), blob(sum.Sum(nil), 0)
}

// snapshotSource reads the namespace from this node's replica at one revision. It fails if
// that revision is compacted meanwhile.
type snapshotSource struct {
	server   *Server
	revision int64
	// first is the first page of leases, whose revision is used for all keys.
	first *queryv1.ListLeasesResult
}

var _ archive.Source = (*snapshotSource)(nil)

// open chooses the revision and estimates the size.
func (s *snapshotSource) open(ctx context.Context) (api.Namespace, int64, error) {
	_, state, err := s.server.ask(ctx, true, &queryv1.Query{Body: &queryv1.Query_GetStatus{GetStatus: &queryv1.GetStatus{}}})
	if err != nil {
		return api.Namespace{}, 0, err
	}
	where, answer, err := s.server.ask(ctx, true, leasePageAfter(0))
	if err != nil {
		return api.Namespace{}, 0, err
	}
	s.revision, s.first = answer.GetRevision(), answer.GetListLeases()
	return where, state.GetGetStatus().GetDiskBytes(), nil
}

// Leases reads a page of leases.
func (s *snapshotSource) Leases(ctx context.Context, after int64) (page []archive.Lease, more bool, err error) {
	result := s.first
	if after != 0 {
		_, answer, err := s.server.ask(ctx, true, leasePageAfter(after))
		if err != nil {
			return nil, false, err
		}
		result = answer.GetListLeases()
	}
	for _, lease := range result.GetLeases() {
		page = append(page, archive.Lease{ID: lease.GetLeaseId(), TTL: time.Duration(lease.GetTtlMs()) * time.Millisecond})
	}
	return page, result.GetMore(), nil
}

// Keys reads a page of keys.
func (s *snapshotSource) Keys(ctx context.Context, from []byte) (page []archive.Key, more bool, err error) {
	if len(from) == 0 {
		from = []byte{0}
	}
	_, answer, err := s.server.ask(ctx, true, &queryv1.Query{Body: &queryv1.Query_ExportKeys{
		ExportKeys: &queryv1.ExportKeys{Key: from, RangeEnd: []byte{0}, Revision: s.revision},
	}})
	if err != nil {
		return nil, false, err
	}
	for _, kv := range answer.GetExportKeys().GetKvs() {
		page = append(page, archive.Key{
			Key: kv.GetKey(), Value: kv.GetValue(), CreateRevision: kv.GetCreateRevision(),
			ModRevision: kv.GetModRevision(), Version: kv.GetVersion(), Lease: kv.GetLeaseId(),
		})
	}
	return page, answer.GetExportKeys().GetMore(), nil
}

func leasePageAfter(id int64) *queryv1.Query {
	return &queryv1.Query{Body: &queryv1.Query_ListLeases{
		ListLeases: &queryv1.ListLeases{AfterLeaseId: id, Limit: snapshotLeases, Whole: true},
	}}
}
