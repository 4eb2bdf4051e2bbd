package workload

import (
	"cmp"
	"context"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/history"
)

// etcdCall is a blocking call of etcd's API. It returns the revision that serves as a fencing token.
type etcdCall func(ctx context.Context, conn *grpc.ClientConn, name string, lease int64) (int64, error)

func etcdLock(ctx context.Context, conn *grpc.ClientConn, name string, lease int64) (int64, error) {
	res, err := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: lease})
	return res.GetHeader().GetRevision(), err
}

func etcdCampaign(ctx context.Context, conn *grpc.ClientConn, name string, lease int64) (int64, error) {
	res, err := v3electionpb.NewElectionClient(conn).Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte(name), Lease: lease, Value: []byte("v")})
	return res.GetLeader().GetRev(), err
}

// etcdWorker calls etcd's Lock or Campaign, and retries it at other nodes with the same lease. Each turn
// has its own lease, because a late request of an earlier one would create or delete the same key.
type etcdWorker struct {
	*worker
	conns []*grpc.ClientConn
}

func (w *etcdWorker) dial() error {
	w.address = "default"
	security := insecure.NewCredentials()
	if cfg := w.load.pool.raw[history.Workers].TLSClientConfig; cfg != nil {
		security = credentials.NewTLS(cheap(cfg.Clone()))
	}
	for _, endpoint := range w.load.cfg.EtcdEndpoints[len(w.conns):] {
		_, address, _ := strings.Cut(endpoint, "://")
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(security))
		if err != nil {
			return err
		}
		w.conns = append(w.conns, conn)
	}
	return nil
}

func (w *etcdWorker) anyNode() *grpc.ClientConn { return w.conns[w.rand.IntN(len(w.conns))] }

func (w *etcdWorker) turn(ctx, _ context.Context) error {
	if err := w.dial(); err != nil {
		return err
	}
	call, cancel := context.WithTimeout(ctx, w.ttl/4)
	defer cancel()
	renewing, stop := context.WithCancel(ctx)
	defer stop()
	lease := &etcdLease{Context: renewing, worker: w, sent: w.now()}
	granted, err := pb.NewLeaseClient(w.anyNode()).LeaseGrant(call, &pb.LeaseGrantRequest{TTL: int64(w.ttl / time.Second)})
	if err != nil {
		return err
	}
	lease.id = granted.GetID()
	go lease.keepAlive(stop)
	revision, err := w.acquire(lease)
	if err == nil {
		err = w.keep(ctx, lease, w.held(revision, lease.id, true))
	}
	call, cancel = context.WithTimeout(context.WithoutCancel(ctx), w.ttl/4)
	defer cancel()
	_, revoked := pb.NewLeaseClient(w.anyNode()).LeaseRevoke(call, &pb.LeaseRevokeRequest{ID: lease.id})
	return cmp.Or(err, revoked)
}

func (w *etcdWorker) acquire(lease *etcdLease) (revision int64, err error) {
	for {
		call, cancel := context.WithCancel(lease.Context)
		time.AfterFunc(w.between(50*time.Millisecond, time.Second), cancel)
		if revision, err = w.recipe.etcd(call, w.anyNode(), w.name, lease.id); err == nil || lease.Err() != nil {
			return revision, lease.Err()
		}
		w.report(err)
		pause.For(lease, w.scale(100*time.Millisecond))
	}
}

func (w *etcdWorker) close() {
	for _, conn := range w.conns {
		_ = conn.Close() // the process exits
	}
}

// etcdLease is a context that ends when its lease may have expired. It uses true time, so only the server
// can be the cause of two holders. etcd's own client gives no such guarantee.
type etcdLease struct {
	context.Context
	worker *etcdWorker
	id     int64
	sent   time.Duration // of the latest acknowledged renewal
}

// Err implements context.Context.
func (l *etcdLease) Err() error {
	if l.worker.now()-l.sent > l.worker.ttl*99/100 {
		return errLost
	}
	return l.Context.Err()
}

func (l *etcdLease) keepAlive(lost func()) {
	defer lost()
	for pause.For(l, l.worker.ttl/8) && l.Err() == nil {
		if sent := l.worker.now(); l.renew() && l.Err() == nil {
			l.sent = sent
		}
	}
}

func (l *etcdLease) renew() bool {
	ctx, cancel := context.WithTimeout(l.Context, l.worker.ttl/8)
	defer cancel()
	stream, err := pb.NewLeaseClient(l.worker.anyNode()).LeaseKeepAlive(ctx)
	if err != nil || stream.Send(&pb.LeaseKeepAliveRequest{ID: l.id}) != nil {
		return false
	}
	res, err := stream.Recv()
	return err == nil && res.GetTTL() > 0
}
