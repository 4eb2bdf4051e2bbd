package etcddata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/crypto/bcrypt"
)

// minLeaseTTL is the TTL in seconds to which etcd raises shorter ones, with its default
// election timeout.
const minLeaseTTL = 2

// replay applies requests to a database with etcd's own code, so that each one succeeds or
// fails as it did in etcd. version is that of the cluster that wrote them.
func replay(ctx context.Context, database, version string, requests []request) error {
	var fatal fatalErrors
	var failed error
	err := recovered(func() error {
		// Not deferred: after a panic, etcd's stores still hold their locks.
		applier, stop, err := openApplier(zap.NewNop().WithOptions(zap.WithFatalHook(&fatal)), database)
		if err != nil {
			return err
		}
		failed = applyAll(ctx, applier, version, requests)
		return stop()
	})
	if err := errors.Join(fatal.first(), failed, err); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return fmt.Errorf("%w: %w", ErrReplay, err)
	}
	return nil
}

func applyAll(ctx context.Context, applier apply.UberApplier, version string, requests []request) error {
	for _, r := range requests {
		if err := ctx.Err(); err != nil {
			return err
		}
		if len(r.v3.ProtoReflect().GetUnknown()) > 0 {
			return fmt.Errorf("entry %d has a request that etcd 3.7 does not support", r.index)
		}
		result := applier.Apply(&apply.InternalRaftRequestWrapper{InternalRaftRequest: r.v3, SkipRangeExecution: true}, membership.ApplyBoth)
		if errors.Is(result.Err, auth.ErrPermissionDenied) && !strings.HasPrefix(version, "3.7.") && checksDiffer(r.v3) {
			return fmt.Errorf("etcd 3.7 denies the request in entry %d, but etcd %s may have permitted it", r.index, version)
		}
	}
	return nil
}

// checksDiffer reports whether some older releases of etcd check fewer permissions for a
// request: those that use a lease, and transactions that nest or return previous values.
func checksDiffer(r *pb.InternalRaftRequest) bool {
	return r.GetLeaseRevoke() != nil || r.GetPut().GetLease() != 0 ||
		slices.ContainsFunc(slices.Concat(r.GetTxn().GetSuccess(), r.GetTxn().GetFailure()), func(op *pb.RequestOp) bool {
			return op.GetRequestTxn() != nil || op.GetRequestPut().GetLease() != 0 || op.GetRequestPut().GetPrevKv()
		})
}

// openApplier opens etcd's stores on a database. stop commits and closes it.
func openApplier(log *zap.Logger, database string) (applier apply.UberApplier, stop func() error, err error) {
	tokens, err := auth.NewTokenProvider(log, "", nil, 0)
	if err != nil {
		return nil, nil, err
	}
	config := backend.DefaultBackendConfig(log)
	config.Path, config.UnsafeNoFsync, config.BatchInterval, config.MmapSize = database, true, time.Hour, 0
	store := backend.New(config)
	alarms, err := v3alarm.NewAlarmStore(log, schema.NewAlarmBackend(log, store))
	if err != nil {
		return nil, nil, errors.Join(err, store.Close())
	}
	members := membership.NewCluster(log)
	// Leases come first: opening the keys attaches them. None expires, because only a leader's do.
	leases := lease.NewLessor(log, store, members, lease.LessorConfig{MinLeaseTTL: minLeaseTTL})
	keys := mvcc.NewStore(log, store, leases, mvcc.StoreConfig{})
	users := auth.NewAuthStore(log, schema.NewAuthBackend(log, store), tokens, bcrypt.DefaultCost)
	applier = apply.NewUberApplier(apply.ApplierOptions{
		Logger: log, Backend: store, KV: keys, Lessor: leases, AuthStore: users, AlarmStore: alarms, Cluster: members, RaftStatus: noRaft{},
		// The quota changes no data: etcd applies the write that exceeds it, and then logs an alarm.
		QuotaBackendBytesCfg: -1,
		WarningApplyDuration: time.Hour,
	})
	return applier, func() error {
		leases.Stop()
		return errors.Join(keys.Close(), users.Close(), store.Close())
	}, nil
}

// noRaft fills the headers of responses, which nobody reads.
type noRaft struct{}

func (noRaft) MemberID() types.ID     { return 0 }
func (noRaft) Leader() types.ID       { return 0 }
func (noRaft) CommittedIndex() uint64 { return 0 }
func (noRaft) AppliedIndex() uint64   { return 0 }
func (noRaft) Term() uint64           { return 0 }

// fatalErrors keeps the first error for which etcd would exit the process, such as a full disk.
type fatalErrors struct {
	mu  sync.Mutex
	err error
}

// OnWrite implements zapcore.CheckWriteHook.
func (f *fatalErrors) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return
	}
	f.err = errors.New(entry.Message)
	for _, field := range fields {
		if cause, ok := field.Interface.(error); ok {
			f.err = fmt.Errorf("%s: %w", entry.Message, cause)
		}
	}
}

func (f *fatalErrors) first() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
