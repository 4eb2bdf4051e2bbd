package rpc

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/wire"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// snapshotPage is how many instances one query of a snapshot reads.
const snapshotPage = 10_000

// serviceKey identifies a service, one of its instances, or all services of a namespace.
type serviceKey struct {
	namespace   uint32
	service, id string
}

// isBalanced reports whether it is one whole service, as a balancer watches it.
func (k serviceKey) isBalanced() bool { return k.service != "" && k.id == "" }

// snapshots lets the watchers that begin together share the list of a service's instances.
type snapshots struct {
	mu sync.Mutex
	of map[serviceKey]*latestSnapshot
}

type latestSnapshot struct {
	users int // protected by snapshots.mu
	// busy holds a token while a watcher uses the snapshot.
	busy chan struct{}
	snapshot
}

type snapshot struct {
	message  *wire.Shared
	revision int64
	cost     int
}

// use returns the entry of a service, which exists until all its users have called done.
func (s *snapshots) use(key serviceKey) (_ *latestSnapshot, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = make(map[serviceKey]*latestSnapshot)
	}
	if s.of[key] == nil {
		s.of[key] = &latestSnapshot{busy: make(chan struct{}, 1)}
	}
	latest := s.of[key]
	latest.users++
	return latest, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if latest.users--; latest.users == 0 {
			delete(s.of, key)
		}
	}
}

// since returns a snapshot that includes a revision, and calls read if there is none.
func (l *latestSnapshot) since(ctx context.Context, revision int64, read func() (snapshot, error)) (_ snapshot, err error) {
	select {
	case l.busy <- struct{}{}:
		defer func() { <-l.busy }()
	case <-ctx.Done():
		return snapshot{}, ctx.Err()
	}
	if l.message == nil || l.revision < revision {
		l.snapshot, err = read()
	}
	return l.snapshot, err
}

// tellInstances sends a snapshot and returns its revision.
func (h registryHandler) tellInstances(ctx context.Context, where api.Namespace, of serviceKey, read api.ReadOptions, send func(proto.Message) error) (int64, error) {
	latest, done := h.snapshots.use(of)
	defer done()
	account, uncharged := budget.AccountOf(ctx), budget.WithAccount(ctx, nil)
	first := func(read api.ReadOptions) (*queryv1.Answer, error) {
		return h.listInstances(uncharged, where, read, &queryv1.ListInstances{Service: of.service, Limit: 1})
	}
	now, err := first(read)
	if err != nil {
		return 0, err
	}
	var list snapshot
	err = account.Load(ctx, func() (_ int, err error) {
		list, err = latest.since(ctx, now.GetRevision(), func() (snapshot, error) {
			return h.readInstances(uncharged, where, of, api.ReadOptions{Serializable: true, Turns: account.Turns()})
		})
		return list.cost, err
	}, func() { list = snapshot{} })
	if err == nil {
		_, err = first(local) // another user may have read the list after the caller has lost the permission
	}
	if err != nil {
		return 0, err
	}
	return list.revision, send(list.message)
}

// readInstances reads a snapshot. One of many pages may include later changes, which are then sent again.
func (h registryHandler) readInstances(ctx context.Context, where api.Namespace, of serviceKey, read api.ReadOptions) (snapshot, error) {
	all := &conclavev1.WatchInstancesResponse{Snapshot: true}
	page, now := &queryv1.ListInstances{Service: of.service, Id: of.id, Limit: snapshotPage}, time.Now()
	for page != nil {
		if of.isBalanced() {
			page.ExpiredSinceMs = now.Add(-expiredUsableFor).UnixMilli()
		}
		answer, err := h.listInstances(ctx, where, read, page)
		if err != nil {
			return snapshot{}, err
		}
		if all.Revision == 0 {
			all.Revision = answer.GetRevision()
		}
		list := answer.GetListInstances()
		for _, i := range list.GetInstances() {
			all.Changes = append(all.Changes, &conclavev1.InstanceChange{Instance: translate.Instance(i)})
		}
		all.Expired = translate.Each(list.GetExpired(), func(i *queryv1.ExpiredInstance) *conclavev1.ExpiredInstance {
			left := expiredUsableFor - max(now.Sub(time.UnixMilli(i.GetExpiredMs())), 0)
			return &conclavev1.ExpiredInstance{Id: i.GetId(), Address: i.GetAddress(), UsableFor: durationpb.New(left)}
		})
		if page = nil; list.GetMore() && len(list.GetInstances()) > 0 {
			last := list.GetInstances()[len(list.GetInstances())-1]
			page = &queryv1.ListInstances{Service: of.service, AfterService: last.GetService(), AfterId: last.GetId(), Limit: snapshotPage}
		}
	}
	return snapshot{wire.NewShared(func() proto.Message { return all }), all.Revision, budget.Response(all.SizeVT(), len(all.Changes)+len(all.Expired))}, nil
}

func (h registryHandler) listInstances(ctx context.Context, where api.Namespace, read api.ReadOptions, page *queryv1.ListInstances) (*queryv1.Answer, error) {
	return h.ask(ctx, where, read, &queryv1.Query{Body: &queryv1.Query_ListInstances{ListInstances: page}})
}
