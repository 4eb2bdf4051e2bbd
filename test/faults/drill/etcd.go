package drill

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Etcd has the drills of etcd's APIs.
var Etcd = []Drill{
	{Name: "etcd-watches", Proves: []string{"D1", "D4", "T3"}, nodes: 3, run: func(s *site) {
		s.launch("--watch-progress-notify-interval", "200ms")
		s.etcdV2()
		s.progressNotifications()
		s.fragments()
	}},
	{Name: "etcd-maintenance", Proves: []string{"D1", "S6"}, nodes: 3, run: etcdMaintenance},
	{Name: "etcd-members", Proves: []string{"D1"}, nodes: 3, run: etcdMembers},
}

// etcd returns etcd's client of a node. The user matters only in the production profile.
func (s *site) etcd(user string, n *rig.Node) *clientv3.Client {
	cfg := clientv3.Config{
		Endpoints: []string{n.EtcdURL()}, Context: s.ctx, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
	}
	if s.profile != nil {
		cfg.TLS = must(s.profile.UserTLS(profile.NamedUser(user)))
	}
	c := must(clientv3.New(cfg))
	s.clients = append(s.clients, c)
	return c
}

// progressNotifications requires that no notification overtakes an event, and that an idle watch advances.
func (s *site) progressNotifications() {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	from, keys := must(s.root.Put(ctx, "other", "")), ledger{}
	watch := s.etcd("", oneOf(s, s.Nodes()...)).Watch(ctx, "ledger/", clientv3.WithPrefix(), clientv3.WithRev(int64(from)), clientv3.WithProgressNotify())
	s.disturbed(s.Nodes(), func() {
		for range 5 {
			s.write(s.root, keys)
			s.sleep(s.moment())
		}
	})
	last, seen := must(s.root.Put(ctx, "other", "")), ledger{}
	for reached := int64(0); reached < int64(last); {
		res, open := <-watch
		s.Require("D4", open && res.Err() == nil, "the watch ended at revision %d of %d: %v", reached, last, res.Err())
		for _, e := range res.Events {
			s.Require("D4", e.Kv.ModRevision > reached, "an event of revision %d follows revision %d", e.Kv.ModRevision, reached)
			reached, seen[string(e.Kv.Key)] = e.Kv.ModRevision, conclave.Revision(e.Kv.ModRevision)
		}
		if res.IsProgressNotify() {
			reached = max(reached, res.Header.Revision)
		}
	}
	s.Equal("D4", "the events before the last notification", seen, keys)
}

// fragments watches a revision that is larger than a response may be.
func (s *site) fragments() {
	const keys = 4
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	for i := range keys {
		must(s.root.Put(ctx, fmt.Sprint("large/", i), strings.Repeat("x", 700<<10)))
	}
	deleted := must(s.root.Delete(ctx, "large/", conclave.WithPrefix())).Revision
	s.OK(s.Healthy(ctx))
	stream := must(pb.NewWatchClient(s.etcd("", oneOf(s, s.Nodes()...)).ActiveConnection()).Watch(ctx))
	s.OK(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte("large/"), RangeEnd: []byte("large0"), StartRevision: int64(deleted), PrevKv: true, Fragment: true,
	}}}))
	must(stream.Recv())
	for seen := 0; seen < keys; {
		res := must(stream.Recv())
		for _, e := range res.Events {
			s.Equal("D4", "the key of an event", string(e.PrevKv.Key), fmt.Sprint("large/", seen))
			seen++
		}
		s.Require("D4", len(res.Events) < keys && res.Fragment == (seen < keys), "after %d of %d events, fragment is %t", seen, keys, res.Fragment)
	}
}

// etcdMaintenance follows etcd's procedure for a full quota.
func etcdMaintenance(s *site) {
	s.launch("--quota-backend-bytes", fmt.Sprint(2<<20))
	ctx, keys, c := s.ctx, s.write(s.root, ledger{}), s.etcd("", s.Nodes()[0])
	hash := func(n *rig.Node, revision int64) uint32 { return must(c.HashKV(ctx, n.EtcdURL(), revision)).Hash }
	first := must(c.Put(ctx, "k", "1")).Header.Revision
	s.OK(s.Healthy(ctx)) // a node hashes only what it has applied
	want := hash(s.Nodes()[0], first)
	second := must(c.Put(ctx, "k", "2")).Header.Revision
	s.OK(s.Healthy(ctx))
	for _, n := range s.Nodes() {
		s.Require(manual, hash(n, first) == want && hash(n, second) != want, "%s has wrong hashes of two revisions", n.Name())
	}
	s.await(manual, "a put above the quota", func() any {
		return errOf(c.Put(ctx, fmt.Sprint("ballast/", s.rand.Uint32()), s.noise(256<<10)))
	}, rpctypes.ErrNoSpace)
	alarmed := func() any { return len(must(c.AlarmList(ctx)).Alarms) > 0 }
	s.await(manual, "whether there is an alarm", alarmed, true)
	must(c.AlarmDisarm(ctx, &clientv3.AlarmMember{}))
	deleted, err := c.Delete(ctx, "ballast/", clientv3.WithPrefix())
	s.Accepted("S6", "a delete above the quota", err)
	s.Accepted("S6", "a compaction above the quota", errOf(c.Compact(ctx, deleted.Header.Revision, clientv3.WithCompactPhysical())))
	s.disturbed(s.Nodes()[1:], func() {
		for _, n := range s.Nodes() {
			s.OK(s.retry(func() error { return errOf(c.Defragment(ctx, n.EtcdURL())) }))
		}
	})
	s.await(manual, "whether there is an alarm after the compaction", alarmed, false)
	s.Accepted(manual, "a put after the alarm", s.retry(func() error { return errOf(c.Put(ctx, "k", "3")) }))
	s.verify("D1", s.root, keys)
}

// etcdMembers replaces a member as etcdctl does, which adds it without a name.
func etcdMembers(s *site) {
	s.launch()
	ctx, keys, n := s.ctx, ledger{}, oneOf(s, s.Nodes()...)
	c := s.etcd("", s.except(n)[0])
	member := func() *pb.Member {
		for _, m := range must(c.MemberList(ctx)).Members {
			if slices.Contains(m.PeerURLs, n.PeerURL()) {
				return m
			}
		}
		return nil
	}
	old := member().GetID()
	s.writing(s.root, keys, func() {
		n.Doom()
		s.await(manual, "whether the member is removed", func() any {
			if member() != nil {
				must(c.MemberRemove(ctx, old))
			}
			return member() == nil
		}, true)
		s.exits(n, "which was removed")
		s.wipe(n)
		id := must(c.MemberAddAsLearner(ctx, []string{strings.TrimSuffix(n.PeerURL(), "1")})).Member.ID // a mistyped port
		s.Require(manual, id != old, "the new member has the ID of the old one")
		s.Rejected(manual, "the promotion of a learner that has not started", errOf(c.MemberPromote(ctx, id)), rpctypes.ErrMemberLearnerNotReady)
		must(c.MemberUpdate(ctx, id, []string{n.PeerURL()}))
		n.SetFlag("--initial-cluster-state", "existing")
		s.start(n)
		s.Equal(manual, "the started member", []any{member().GetID(), member().GetName(), member().GetIsLearner()}, []any{id, n.Name(), true})
		s.disturbed(s.except(n)[1:], func() {
			s.await(manual, "whether it is a learner", func() any {
				if member().GetIsLearner() {
					must(c.MemberPromote(ctx, id))
				}
				return member().GetIsLearner()
			}, false)
		})
		s.await(manual, "the leader after a transfer", func() any {
			must(s.etcd("", must(s.Leader(ctx))).MoveLeader(ctx, id))
			return must(c.Status(ctx, n.EtcdURL())).Leader
		}, id)
	})
	s.OK(s.retry(func() error { return s.root.Health(ctx, n.ClientURL()) }))
	s.verify("D1", s.at(n), keys)
}
