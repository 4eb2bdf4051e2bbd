package etcd_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// Members have their names, their addresses and the ids that headers and statuses
// tell; the header has no revision.
func TestMemberList(t *testing.T) {
	testtier.Slow(t)
	sites := newSites(t, 3)
	var want []*pb.Member
	for _, s := range sites {
		status := s.Status()
		for _, node := range status.Members {
			if node.GetName() == status.Name {
				want = append(want, &pb.Member{
					ID: s.RaftView(1).MemberID, Name: status.Name,
					PeerURLs: []string{node.GetPeerUrl()}, ClientURLs: []string{"http://" + status.Name + ":2379"},
				})
			}
		}
	}
	slices.SortFunc(want, func(a, b *pb.Member) int { return int(int64(a.ID - b.ID)) })
	for _, s := range sites {
		for port, conn := range s.ports() {
			list, err := pb.NewClusterClient(conn).MemberList(within(t), &pb.MemberListRequest{Linearizable: true})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, list.GetMembers(), protocmp.Transform()); diff != "" {
				t.Errorf("%s (-want +got):\n%s", port, diff)
			}
			if h := list.GetHeader(); h.GetRevision() != 0 || h.GetMemberId() != s.RaftView(1).MemberID || h.GetClusterId() == 0 || h.GetRaftTerm() == 0 {
				t.Errorf("%s: header %v", port, h)
			}
		}
	}

	// Without a majority, only a list that may be old can be had.
	sites[1].stop()
	sites[2].stop()
	list, err := pb.NewClusterClient(sites[0].native).MemberList(within(t), &pb.MemberListRequest{})
	if err != nil || len(list.GetMembers()) != 3 {
		t.Errorf("%v %v, want three members", list, err)
	}
}

// Who changes members wrongly is told what is wrong, as etcd does.
func TestBadMemberChanges(t *testing.T) {
	s := newSite(t)
	self := s.RaftView(1).MemberID
	url := s.Status().Members[0].GetPeerUrl()
	for port, conn := range s.ports() {
		members := pb.NewClusterClient(conn)
		add := func(urls ...string) error {
			return second(members.MemberAdd(within(t), &pb.MemberAddRequest{PeerURLs: urls}))
		}
		for _, bad := range [][]string{nil, {"10.0.0.1:2380"}, {"http://10.0.0.1"}, {"http://10.0.0.1:2380/path"}, {"ftp://a:1"}, {"http://a:1", "::"}} {
			wantError(t, port+": a bad URL", rpctypes.ErrGRPCMemberBadURLs, add(bad...))
		}
		wantError(t, port+": a URL that a member has", rpctypes.ErrGRPCPeerURLExist, add(url))
		if err := add("unix://socket:1"); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: a socket: %v", port, err)
		}

		wantError(t, port+": remove", rpctypes.ErrGRPCMemberNotFound,
			second(members.MemberRemove(within(t), &pb.MemberRemoveRequest{ID: 99})))
		wantError(t, port+": update", rpctypes.ErrGRPCMemberNotFound,
			second(members.MemberUpdate(within(t), &pb.MemberUpdateRequest{ID: 99, PeerURLs: []string{"http://a:1"}})))
		wantError(t, port+": promote", rpctypes.ErrGRPCMemberNotFound,
			second(members.MemberPromote(within(t), &pb.MemberPromoteRequest{ID: 99})))
		wantError(t, port+": promote a voter", rpctypes.ErrGRPCMemberNotLearner,
			second(members.MemberPromote(within(t), &pb.MemberPromoteRequest{ID: self})))
		wantError(t, port+": update to a bad URL", rpctypes.ErrGRPCMemberBadURLs,
			second(members.MemberUpdate(within(t), &pb.MemberUpdateRequest{ID: self, PeerURLs: []string{"a"}})))
		wantError(t, port+": remove the only one", rpctypes.ErrGRPCMemberNotEnoughStarted,
			second(members.MemberRemove(within(t), &pb.MemberRemoveRequest{ID: self})))
	}
}

// A node is added without a name, and has one when it has started. Until then there is no room
// for another one, and a learner is not promoted.
func TestMemberChanges(t *testing.T) {
	s := newSite(t)
	for port, conn := range s.ports() {
		members := pb.NewClusterClient(conn)
		added, err := members.MemberAdd(within(t), &pb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:1"}, IsLearner: true})
		if err != nil {
			t.Fatal(err)
		}
		want := &pb.Member{ID: added.GetMember().GetID(), PeerURLs: []string{"http://127.0.0.1:1"}, IsLearner: true}
		if diff := cmp.Diff(want, added.GetMember(), protocmp.Transform()); diff != "" || len(added.GetMembers()) != 2 {
			t.Errorf("%s: added (-want +got):\n%s%v", port, diff, added.GetMembers())
		}
		wantError(t, port+": add another one", rpctypes.ErrGRPCTooManyLearners,
			second(members.MemberAdd(within(t), &pb.MemberAddRequest{PeerURLs: []string{"http://127.0.0.1:2"}, IsLearner: true})))
		wantError(t, port+": promote too early", rpctypes.ErrGRPCLearnerNotReady,
			second(members.MemberPromote(within(t), &pb.MemberPromoteRequest{ID: want.GetID()})))
		updated, err := members.MemberUpdate(within(t), &pb.MemberUpdateRequest{ID: want.GetID(), PeerURLs: []string{"http://127.0.0.1:3"}})
		if err != nil || !slices.ContainsFunc(updated.GetMembers(), func(m *pb.Member) bool { return m.GetPeerURLs()[0] == "http://127.0.0.1:3" }) {
			t.Errorf("%s: updated: %v, %v", port, updated, err)
		}
		removed, err := members.MemberRemove(within(t), &pb.MemberRemoveRequest{ID: want.GetID()})
		if err != nil || len(removed.GetMembers()) != 1 {
			t.Errorf("%s: removed: %v, %v", port, removed, err)
		}
	}
}
