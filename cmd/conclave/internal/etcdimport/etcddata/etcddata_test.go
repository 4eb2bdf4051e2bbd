package etcddata

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

func TestMain(m *testing.M) {
	wal.SegmentSizeBytes = 1 << 20
	os.Exit(m.Run())
}

type raftRequest = pb.InternalRaftRequest

func encoded(m proto.Message) []byte {
	data, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return data
}

func v3(r *raftRequest) *raftpb.Entry { return &raftpb.Entry{Data: encoded(r)} }

// by makes a request that of a user who has seen all changes of permissions.
func by(user string, r *raftRequest) *raftRequest {
	r.Header = &pb.RequestHeader{Username: user, AuthRevision: 100}
	return r
}

func put(key, value string) *raftRequest {
	return &raftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}
}

// v2 encodes a request as etcd 3.4 and 3.5 do.
func v2(method, path, value string) *raftpb.Entry {
	data := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 7)
	for i, text := range []string{method, path, value} {
		data = protowire.AppendString(protowire.AppendTag(data, protowire.Number(i+2), protowire.BytesType), text)
	}
	return &raftpb.Entry{Data: protowire.AppendVarint(protowire.AppendTag(data, 5, protowire.VarintType), 0)}
}

func change(kind raftpb.ConfChangeType, id uint64, fields map[string]any) *raftpb.Entry {
	fields["id"] = id
	context, err := json.Marshal(fields)
	if err != nil {
		panic(err)
	}
	return &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Data: encoded(&raftpb.ConfChange{Type: kind.Enum(), NodeId: &id, Context: context})}
}

func add(id uint64, url string) *raftpb.Entry {
	return change(raftpb.ConfChangeAddNode, id, map[string]any{"peerURLs": []string{url}})
}

// killed returns the directory of member 1 of cluster 9, whose database is empty and whose WAL
// has entries beyond its commit index.
func killed(t *testing.T, entries ...*raftpb.Entry) string {
	t.Helper()
	dir := t.TempDir()
	database, _ := boltfile.Database(dir)
	testkit.Must(t, os.MkdirAll(filepath.Dir(database), 0o700))
	db, err := bolt.Open(database, 0o600, &bolt.Options{NoSync: true})
	testkit.Must(t, err)
	testkit.Must(t, db.Update(func(tx *bolt.Tx) error { _, err := tx.CreateBucket([]byte("key")); return err }))
	testkit.Must(t, db.Close())
	log, err := wal.Create(zap.NewNop(), filepath.Join(dir, "member", "wal"), encoded(&pb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(9))}))
	testkit.Must(t, err)
	entries = append([]*raftpb.Entry{add(1, "http://a")}, entries...)
	for i, entry := range entries {
		entry.Term, entry.Index = new(uint64(2)), new(uint64(i+1))
	}
	testkit.Must(t, log.Save(&raftpb.HardState{Term: new(uint64(2)), Commit: new(uint64(1))}, entries))
	testkit.Must(t, log.Close())
	return dir
}

func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		all[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// open reads a directory, and checks that it stays as it is and that no scratch file is left.
func open(t *testing.T, dir string, o Options) (data *Data, keys []string) {
	t.Helper()
	before := files(t, dir)
	o.Scratch = t.TempDir()
	data, err := Open(t.Context(), dir, o)
	if err != nil {
		t.Fatal(err)
	}
	page, _, err := data.File.Keys(t.Context(), nil)
	if err = errors.Join(err, data.Close()); err != nil {
		t.Fatal(err)
	}
	for _, k := range page {
		keys = append(keys, fmt.Sprintf("%s=%s@%d", k.Key, k.Value, k.ModRevision))
	}
	if !cmp.Equal(before, files(t, dir)) || len(files(t, o.Scratch)) > 0 {
		t.Error("the directory changed, or scratch files are left")
	}
	return data, keys
}

func withUsers() []*raftpb.Entry {
	return []*raftpb.Entry{
		v3(&raftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root", HashedPassword: "aGFzaA=="}}),
		v3(&raftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}}),
		v3(&raftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "app", Options: &authpb.UserAddOptions{NoPassword: true}}}),
		v3(&raftRequest{AuthEnable: &pb.AuthEnableRequest{}}),
	}
}

func TestPendingEntriesHaveTheirResultsInEtcd(t *testing.T) {
	alarm := func(action pb.AlarmRequest_AlarmAction) *raftpb.Entry {
		return v3(by("root", &raftRequest{Alarm: &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: pb.AlarmType_NOSPACE}}))
	}
	leased := func(key string, id int64) *raftpb.Entry {
		return v3(&raftRequest{Put: &pb.PutRequest{Key: []byte(key), Lease: id}})
	}
	entries := append([]*raftpb.Entry{
		{}, v3(put("a", "old")), v3(put("a", "new")),
		v3(&raftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 5, TTL: 60}}), leased("revoked", 5), leased("no lease", 6),
		v3(&raftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 5}}),
		v3(&raftRequest{Compaction: &pb.CompactionRequest{Revision: 4}}),
	}, withUsers()...)
	entries = append(entries, v3(by("app", put("denied", "1"))),
		alarm(pb.AlarmRequest_ACTIVATE), v3(by("root", put("no space", "1"))), alarm(pb.AlarmRequest_DEACTIVATE), v3(by("root", put("z", "1"))))
	data, keys := open(t, killed(t, entries...), Options{})
	if diff := cmp.Diff([]string{"a=new@3", "z=1@6"}, keys); diff != "" {
		t.Error(diff)
	}
	if auth := data.File.Auth; data.File.Revision != 6 || !auth.Enabled || len(auth.Users) != 2 || string(auth.Users[1].GetPassword()) != "hash" {
		t.Errorf("revision %d, %v", data.File.Revision, auth)
	}
	if data.Term != 2 || data.Index != 18 || data.Pending != 16 || data.Restored || data.ClusterID != 9 || data.MemberID != 1 {
		t.Errorf("%+v", data.Info)
	}
}

func TestMembersAndV2KeysInTheWAL(t *testing.T) {
	entries := []*raftpb.Entry{
		v2("PUT", "/0/members/1/attributes", `{"name":"a"}`), v2("PUT", "/0/version", "3.4.0"), v2("SYNC", "", ""),
		add(2, "http://b"), change(raftpb.ConfChangeRemoveNode, 2, map[string]any{}),
		add(2, "http://b"), add(3, "http://a"), // rejected: a removed ID, a URL in use
		change(raftpb.ConfChangeAddLearnerNode, 4, map[string]any{"peerURLs": []string{"http://d"}, "isLearner": true}),
		change(raftpb.ConfChangeAddLearnerNode, 5, map[string]any{"peerURLs": []string{"http://e"}, "isLearner": true}),
		change(raftpb.ConfChangeAddNode, 4, map[string]any{"isPromote": true}),
		change(raftpb.ConfChangeUpdateNode, 4, map[string]any{"peerURLs": []string{"http://moved"}}),
		v3(&raftRequest{ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{Member_ID: 4, MemberAttributes: &membershippb.Attributes{Name: "d"}}}),
		v2("PUT", "/1/dir/key", "1"), v2("DELETE", "/1/dir", ""),
	}
	data, _ := open(t, killed(t, entries...), Options{})
	want := []boltfile.Member{
		{ID: 1, Name: "a", PeerURLs: []string{"http://a"}}, {ID: 4, Name: "d", PeerURLs: []string{"http://moved"}}, {ID: 5, PeerURLs: []string{"http://e"}, Learner: true},
	}
	if diff := cmp.Diff(want, data.Members); diff != "" {
		t.Error(diff)
	}
	if data.V2Keys || data.Pending != 0 || data.File.Revision != 1 {
		t.Errorf("revision %d, %+v", data.File.Revision, data.Info)
	}
	if info, err := Inspect(killed(t, v2("PUT", "/1/key", "1")), Options{}); err != nil || !info.V2Keys {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestRemovedMember(t *testing.T) {
	for id, want := range map[uint64]bool{1: true, 2: false} {
		info, err := Inspect(killed(t, add(2, "http://b"), change(raftpb.ConfChangeRemoveNode, id, map[string]any{})), Options{})
		if err != nil || info.Removed != want {
			t.Errorf("without member %d: %+v, %v", id, info, err)
		}
	}
}

func TestSeparateWAL(t *testing.T) {
	dir, elsewhere := killed(t, v3(put("a", "1"))), filepath.Join(t.TempDir(), "wal")
	if err := os.Rename(filepath.Join(dir, "member", "wal"), elsewhere); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), dir, Options{}); !errors.Is(err, ErrNoWAL) {
		t.Errorf("without the WAL: %v", err)
	}
	if _, keys := open(t, dir, Options{WALDir: elsewhere}); len(keys) != 1 {
		t.Errorf("with the WAL: %v", keys)
	}
	if _, keys := open(t, dir, Options{IgnoreWAL: true}); len(keys) != 0 {
		t.Errorf("ignoring the WAL: %v", keys)
	}
}

func TestEntriesWithUnknownResults(t *testing.T) {
	nested := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put("a", "1").GetPut()}}},
	}}}}}
	for name, entries := range map[string][]*raftpb.Entry{
		"a later etcd":  {{Data: protowire.AppendString(protowire.AppendTag(nil, 9999, protowire.BytesType), "")}},
		"not a request": {{Data: []byte{0xff}}},
		"an older etcd": append(withUsers(), v3(by("app", &raftRequest{Txn: nested}))),
	} {
		if _, err := Open(t.Context(), killed(t, entries...), Options{Scratch: t.TempDir()}); !errors.Is(err, ErrReplay) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// extend saves each entry at the end of the WAL of a directory.
func extend(t *testing.T, dir string, term, index uint64, entries ...*raftpb.Entry) {
	t.Helper()
	log, err := wal.Open(zap.NewNop(), filepath.Join(dir, "member", "wal"), &walpb.Snapshot{Index: new(uint64(0)), Term: new(uint64(0))})
	if err != nil {
		t.Fatal(err)
	}
	_, state, _, err := log.ReadAll()
	for i, entry := range entries {
		entry.Term, entry.Index = &term, new(index+uint64(i))
		err = errors.Join(err, log.Save(state, []*raftpb.Entry{entry}))
	}
	if err = errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestALaterLeaderReplacesEntries(t *testing.T) {
	dir := killed(t, v3(put("kept", "1")), v3(put("replaced", "1")), add(2, "http://b"), v3(put("dropped", "1")))
	extend(t, dir, 3, 3, v3(put("later", "1")))
	data, keys := open(t, dir, Options{})
	if !cmp.Equal(keys, []string{"kept=1@2", "later=1@3"}) || data.Term != 3 || data.Index != 3 || len(data.Members) != 1 {
		t.Errorf("%v, %+v", keys, data.Info)
	}
}

func TestOnlyPendingEntriesOfALongWALAreKept(t *testing.T) {
	dir, value := killed(t), strings.Repeat("v", 1<<20)
	extend(t, dir, 2, 2, v3(put("a", value)), v3(put("b", value)), v3(put("c", value)), v3(put("d", "1")))
	walDir, read := filepath.Join(dir, "member", "wal"), int64(0)
	log, err := readWAL(t.Context(), walDir, 4, func(bytes int64) { read = bytes })
	if err != nil {
		t.Fatal(err)
	}
	if len(log.requests) != 2 || log.requests[0].change == nil || log.requests[1].index != 5 || read < 3<<20 {
		t.Errorf("kept %d requests, and reported %d bytes", len(log.requests), read)
	}
	segments, err := filepath.Glob(filepath.Join(walDir, "*.wal"))
	if err != nil || len(segments) < 3 {
		t.Fatal(segments, err)
	}
	if err := os.Remove(segments[1]); err != nil {
		t.Fatal(err)
	}
	if _, err := Inspect(dir, Options{}); !errors.Is(err, ErrReplay) {
		t.Errorf("without a segment: %v", err)
	}
}
