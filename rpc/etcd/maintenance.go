package etcd

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// maintenanceServer is etcd's Maintenance service. It reports on this node and
// the shard of the namespace.
type maintenanceServer struct {
	*Server
	pb.UnsafeMaintenanceServer
}

var _ pb.MaintenanceServer = maintenanceServer{}

// Status returns the status of this node. It also works without a leader.
func (m maintenanceServer) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	where, answer, err := m.ask(ctx, true, &queryv1.Query{Body: &queryv1.Query_GetStatus{GetStatus: &queryv1.GetStatus{}}})
	if err != nil {
		return nil, err
	}
	state := answer.GetGetStatus()
	header := m.header(where.Shard, answer.GetRevision())
	u, err := m.usageOf(ctx, where)
	if err != nil {
		return nil, err
	}
	size, deleted, quota := state.GetDiskBytes(), state.GetDeletedBytes(), m.config.Quota
	if u.own {
		size, deleted, quota = u.used, 0, cmp.Or(u.quota, quota)
	} else if m.config.Size != nil {
		size, deleted = m.config.Size()
	}
	res := &pb.StatusResponse{
		Header:           header,
		Version:          Version,
		Leader:           m.cluster.RaftView(where.Shard).LeaderID,
		RaftIndex:        state.GetAppliedIndex(),
		RaftAppliedIndex: state.GetAppliedIndex(),
		RaftTerm:         header.GetRaftTerm(),
		DbSize:           max(1, size), // etcdctl divides by it
		DbSizeInUse:      max(1, size-deleted),
		DbSizeQuota:      quota,
		StorageVersion:   clusterVersion,
		IsLearner:        m.cluster.Status().IsLearner(),
		DowngradeInfo:    &pb.DowngradeInfo{},
	}
	for _, shard := range m.cluster.Status().Shards {
		if shard.Shard == where.Shard {
			res.RaftIndex = max(res.GetRaftIndex(), shard.Committed)
		}
	}
	if res.GetLeader() == 0 {
		res.Errors = append(res.Errors, status.Convert(rpctypes.ErrGRPCNoLeader).Message())
	}
	for _, alarm := range m.allAlarms(where, u) {
		res.Errors = append(res.Errors, alarm.String())
	}
	now := m.config.Rights.StatusFor(ctx, m.cluster.Status())
	for _, node := range now.NoMemory {
		res.Errors = append(res.Errors, (&api.MemoryError{Node: node, Most: now.MostMemory[node]}).Error())
	}
	return res, nil
}

// Alarm lists the nodes that are low on disk or memory, or over their quota, and this node if the
// caller's namespace is over its own. Such an alarm ends by itself when its cause does, and cannot
// be raised. Disarming it defragments the nodes that lack disk space.
// CORRUPT is listed for each node with a quarantined replica, and rejects no request.
func (m maintenanceServer) Alarm(ctx context.Context, req *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if req.GetAction() == pb.AlarmRequest_ACTIVATE && req.GetAlarm() != pb.AlarmType_NONE {
		return nil, status.Error(codes.Unimplemented, "conclave: alarms are raised and cleared automatically; see /readyz and the metrics for the cause")
	}
	header, err := m.presentHeader(ctx, false)
	if err != nil {
		return nil, err
	}
	where, err := m.where(ctx)
	if err != nil {
		return nil, m.explain(ctx, err)
	}
	res := &pb.AlarmResponse{Header: header}
	switch req.GetAction() {
	case pb.AlarmRequest_GET:
		var u usage
		u, err = m.usageOf(ctx, where)
		res.Alarms = selected(req, m.allAlarms(where, u))
	case pb.AlarmRequest_DEACTIVATE:
		res.Alarms, err = m.disarm(ctx, where, req)
	}
	if err != nil {
		return nil, m.explain(ctx, err)
	}
	return res, nil
}

// selected returns the alarms that a request selects.
func selected(req *pb.AlarmRequest, alarms []*pb.AlarmMember) []*pb.AlarmMember {
	return slices.DeleteFunc(alarms, func(alarm *pb.AlarmMember) bool {
		return req.GetAlarm() != pb.AlarmType_NONE && req.GetAlarm() != alarm.GetAlarm() ||
			req.GetMemberID() != 0 && req.GetMemberID() != alarm.GetMemberID()
	})
}

// disarm tries to end the selected alarms, and returns those that have ended.
func (m maintenanceServer) disarm(ctx context.Context, where api.Namespace, req *pb.AlarmRequest) ([]*pb.AlarmMember, error) {
	before := selected(req, m.alarms(where.Shard))
	if len(before) == 0 || m.config.Rights == nil {
		return nil, nil
	}
	if err := m.config.Rights.Disarm(ctx); err != nil {
		return nil, err
	}
	after := selected(req, m.alarms(where.Shard))
	return slices.DeleteFunc(before, func(alarm *pb.AlarmMember) bool {
		return slices.ContainsFunc(after, func(left *pb.AlarmMember) bool { return left.GetMemberID() == alarm.GetMemberID() })
	}), nil
}

// allAlarms returns the alarms of a namespace. As in etcd, CORRUPT has member 0 if the damaged one is unknown.
func (m maintenanceServer) allAlarms(where api.Namespace, u usage) []*pb.AlarmMember {
	now, alarms := m.cluster.Status(), m.withQuotaAlarm(m.alarms(where.Shard), where, u)
	listed := make(map[string]bool)
	for _, d := range now.Damage {
		if listed[d.Node] || now.Placed && !d.Affects(where.Shard) && !d.Affects(systemShard) {
			continue
		}
		alarm := &pb.AlarmMember{Alarm: pb.AlarmType_CORRUPT}
		for _, node := range now.Members {
			if node.GetName() == d.Node {
				alarm.MemberID = cluster.MemberID(now.ClusterID, node.GetReplicaId())
			}
		}
		listed[d.Node], alarms = true, append(alarms, alarm)
	}
	return alarms
}

// alarms returns the NOSPACE alarms that this node knows of, and that concern a shard.
func (s *Server) alarms(shard uint64) []*pb.AlarmMember {
	now := s.cluster.Status()
	var alarms []*pb.AlarmMember
	for _, node := range now.Members {
		full := slices.Contains(now.NoSpace, node.GetName()) || slices.Contains(now.NoMemory, node.GetName())
		if full && (!now.Placed || s.holds(node.GetName(), shard)) {
			alarms = append(alarms, &pb.AlarmMember{MemberID: cluster.MemberID(now.ClusterID, node.GetReplicaId()), Alarm: pb.AlarmType_NOSPACE})
		}
	}
	return alarms
}

// holds reports whether a node may have a replica of a shard.
func (s *Server) holds(node string, shard uint64) bool {
	if s.config.Placement == nil {
		return true
	}
	for _, placed := range s.config.Placement().Shards {
		if placed.ID == shard {
			return slices.ContainsFunc(placed.Replicas, func(r api.PlacedReplica) bool { return r.Node == node })
		}
	}
	return true
}

// Defragment gives the disk space of deleted records back, on this node and in all shards. The
// answer has no room for how much that is, so the log says it. If its client ends the
// call, the work goes on.
func (m maintenanceServer) Defragment(ctx context.Context, _ *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	if err := m.cluster.Defragment(ctx); err != nil {
		return nil, m.explain(ctx, err)
	}
	return &pb.DefragmentResponse{}, nil
}

// Hash returns the hash of the keys at this node's current revision.
func (m maintenanceServer) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	hash, header, err := m.hash(ctx, 0)
	if err != nil {
		return nil, err
	}
	return &pb.HashResponse{Header: header, Hash: hash.GetHash()}, nil
}

// HashKV returns the hash of the keys at a revision. It is the same on all members that
// have compacted to the same revision.
func (m maintenanceServer) HashKV(ctx context.Context, req *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	hash, header, err := m.hash(ctx, req.GetRevision())
	if err != nil {
		return nil, err
	}
	return &pb.HashKVResponse{
		Header:          header,
		Hash:            hash.GetHash(),
		CompactRevision: hash.GetCompactedRevision(),
		HashRevision:    hash.GetRevision(),
	}, nil
}

// hash queries this node's replica in its current state.
func (m maintenanceServer) hash(ctx context.Context, revision int64) (*queryv1.HashKeysResult, *pb.ResponseHeader, error) {
	where, answer, err := m.ask(ctx, true, &queryv1.Query{Body: &queryv1.Query_HashKeys{
		HashKeys: &queryv1.HashKeys{Revision: revision},
	}})
	if err != nil {
		return nil, nil, err
	}
	return answer.GetHashKeys(), m.header(where.Shard, answer.GetRevision()), nil
}

// errTransferSlow is etcd's error when the other node does not take over the leadership.
var errTransferSlow = status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")

// MoveLeader hands the shard of the namespace, which this node leads, to another.
func (m maintenanceServer) MoveLeader(ctx context.Context, req *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	where, err := m.where(ctx)
	if err != nil {
		return nil, m.explain(ctx, err)
	}
	if view := m.cluster.RaftView(where.Shard); view.LeaderID != view.MemberID {
		return nil, rpctypes.ErrGRPCNotLeader
	}
	now := m.cluster.Status()
	for _, node := range now.Members {
		// Scripts may still have the replica ID, which was the member's ID once.
		if id := req.GetTargetID(); id != cluster.MemberID(now.ClusterID, node.GetReplicaId()) && id != node.GetReplicaId() {
			continue
		}
		err := m.cluster.TransferLeader(ctx, where.Shard, node.GetName())
		switch {
		case err == nil:
			return &pb.MoveLeaderResponse{}, nil
		case errors.Is(err, api.ErrUnavailable) && !errors.Is(err, api.ErrStopped):
			return nil, errTransferSlow
		}
		return nil, m.explain(ctx, err)
	}
	return nil, rpctypes.ErrGRPCBadLeaderTransferee
}

// semver matches the versions that etcd accepts as the target of a downgrade.
var semver = regexp.MustCompile(`^\d+\.\d+(\.\d+(-[^+]*)?(\+.*)?)?$`)

// Downgrade fails: no version of etcd can read the stored data.
func (m maintenanceServer) Downgrade(ctx context.Context, req *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	switch req.GetAction() {
	case pb.DowngradeRequest_VALIDATE, pb.DowngradeRequest_ENABLE:
		if !semver.MatchString(req.GetVersion()) {
			return nil, rpctypes.ErrGRPCWrongDowngradeVersionFormat
		}
		return nil, rpctypes.ErrGRPCInvalidDowngradeTargetVersion
	case pb.DowngradeRequest_CANCEL: // of nothing, which etcd does not call an error
		header, err := m.presentHeader(ctx, false)
		if err != nil {
			return nil, err
		}
		return &pb.DowngradeResponse{Header: header, Version: MinorVersion}, nil
	}
	return nil, status.Error(codes.Unknown, "etcdserver: unknown method")
}
