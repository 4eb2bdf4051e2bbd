package etcddata

import (
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// request is a decoded entry of the WAL. At most one of v3, v2 and change is set.
type request struct {
	term, index uint64
	v3          *pb.InternalRaftRequest
	v2          *v2Request
	change      *raftpb.ConfChange
}

// v2Request is a request of the v2 API. Up to etcd 3.5, members also publish their names with it.
type v2Request struct {
	method, path, value string
}

func decode(entry *raftpb.Entry) (request, error) {
	r := request{term: entry.GetTerm(), index: entry.GetIndex()}
	switch {
	case entry.GetType() == raftpb.EntryConfChange:
		r.change = &raftpb.ConfChange{}
		return r, proto.Unmarshal(entry.GetData(), r.change)
	case entry.GetType() != raftpb.EntryNormal:
		return r, fmt.Errorf("unknown type %v", entry.GetType())
	case len(entry.GetData()) == 0: // the first entry of a leader
		return r, nil
	}
	// The current API has no message for v2 requests. Field 2 is the method of a bare one, or a
	// wrapped one; no v3 request has that field.
	fields, err := textFields(entry.GetData())
	if err != nil {
		return r, err
	}
	second, isV2 := fields[2]
	if !isV2 {
		r.v3 = &pb.InternalRaftRequest{}
		return r, proto.Unmarshal(entry.GetData(), r.v3)
	}
	if _, bare := fields[3]; !bare {
		if fields, err = textFields(second); err != nil {
			return r, err
		}
	}
	r.v2 = &v2Request{method: string(fields[2]), path: string(fields[3]), value: string(fields[4])}
	return r, nil
}

// textFields returns the length-delimited fields of a message.
func textFields(message []byte) (map[protowire.Number][]byte, error) {
	fields := map[protowire.Number][]byte{}
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil, errors.New("invalid encoding")
		}
		if kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			fields[number], _ = protowire.ConsumeBytes(message[tag:])
		}
		message = message[size:]
	}
	return fields, nil
}

// changesCluster reports whether a request may change the members or the v2 store.
func (r request) changesCluster() bool {
	return r.change != nil || r.v2 != nil && r.v2.path != "" || r.v3.GetClusterMemberAttrSet() != nil
}

// changesData reports whether a request may change keys, leases, users or roles, or the
// outcome of later requests. An unknown request may.
func (r request) changesData() bool {
	v3 := r.v3
	switch {
	case v3 == nil, v3.Range != nil, v3.LeaseCheckpoint != nil,
		v3.Authenticate != nil, v3.AuthStatus != nil, v3.AuthUserGet != nil, v3.AuthUserList != nil, v3.AuthRoleGet != nil, v3.AuthRoleList != nil,
		v3.ClusterVersionSet != nil, v3.ClusterMemberAttrSet != nil, v3.DowngradeInfoSet != nil, v3.DowngradeVersionTest != nil:
		return false
	case v3.Alarm != nil:
		return v3.Alarm.GetAction() != pb.AlarmRequest_GET
	}
	return true
}
