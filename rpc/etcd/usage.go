package etcd

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/conclavehq/conclave/cluster/api"
)

// usage is the size and the size quota of the caller's namespace.
type usage struct {
	// own is set if the caller sees these instead of the node's: it is a tenant, or there is a quota.
	own         bool
	used, quota int64
}

// usageOf returns the usage of the caller's namespace. The caller must be authorized already.
func (s *Server) usageOf(ctx context.Context, where api.Namespace) (u usage, err error) {
	if s.config.Usage == nil {
		return u, nil
	}
	if u.used, u.quota, err = s.config.Usage(ctx, where); err != nil {
		return u, s.explain(ctx, err)
	}
	_, mapped, _ := s.config.Rights.EtcdNamespace(ctx) // an error would have left no namespace
	u.own = mapped || u.quota > 0
	return u, nil
}

// withQuotaAlarm adds an alarm of this member to those of the nodes if the namespace is full.
func (s *Server) withQuotaAlarm(alarms []*pb.AlarmMember, where api.Namespace, u usage) []*pb.AlarmMember {
	self := s.cluster.RaftView(where.Shard).MemberID
	if u.quota == 0 || u.used <= u.quota || slices.ContainsFunc(alarms, func(a *pb.AlarmMember) bool { return a.GetMemberID() == self }) {
		return alarms
	}
	return append(alarms, &pb.AlarmMember{MemberID: self, Alarm: pb.AlarmType_NOSPACE})
}
