package rights

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
)

// tenant adds a namespace and a user who is mapped to it and administers only it.
func (s *site) tenant(name string) (token string) {
	s.t.Helper()
	s.must("NamespaceService/CreateNamespace", `{"name":"`+name+`"}`)
	return s.tenantOf(name)
}

func (s *site) tenantOf(name string) (token string) {
	s.t.Helper()
	s.must("AuthService/GrantPermission", `{"role":"role-`+name+`","permission":{"namespace":"`+name+`","rights":["admin"]}}`)
	s.must("AuthService/AddUser", `{"name":"user-`+name+`","password":"secret","roles":["role-`+name+`"],"etcdNamespace":"`+name+`"}`)
	return s.login("user-" + name)
}

func (s *site) remap(user, namespace string) {
	s.t.Helper()
	s.must("TenantService/SetEtcdNamespace", `{"user":"`+user+`","etcdNamespace":"`+namespace+`"}`)
}

// shows fails the test unless a call succeeded with all texts, or its code is the only text.
func shows(t *testing.T, a answer, texts ...string) {
	t.Helper()
	if a.code != "" && (len(texts) == 0 || a.code != texts[0]) {
		t.Errorf("%s %s, want %q", a.code, a.body, texts)
		return
	}
	for _, text := range texts {
		if text != a.code && !strings.Contains(strings.ReplaceAll(a.body, `": `, `":`), text) {
			t.Errorf("%s lacks %s", a.body, text)
		}
	}
}

func withToken(t *testing.T, token string) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}

func putOf(key, value string) string {
	return `{"key":"` + encode(key) + `","value":"` + encode(value) + `"}`
}

func keyOf(key string) string { return `{"key":"` + encode(key) + `"}` }

const (
	etcdPut   = "etcdserverpb.KV/Put"
	etcdRange = "etcdserverpb.KV/Range"
)

func TestTenantsHaveTheirOwnNamespaces(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	clientPort := *s
	clientPort.dialEtcd(s.url)
	etcdPort := *s
	etcdPort.url = s.node.EtcdURLs()[0]
	doors := map[string]func(token, call, body string) answer{
		"grpc": s.grpc, "shared": clientPort.grpc, "connect": s.connect, "gateway": s.gateway, "json": etcdPort.gateway,
	}
	// Each tenant uses the same names, lease ID and revisions, and would fail on those of another.
	hashes := map[string]bool{}
	for name, call := range doors {
		token := s.tenant(name)
		shows(t, call(token, etcdPut, putOf("k", name)), `"revision":"2"`)
		if name != "connect" { // it needs HTTP/2 for a bidirectional stream
			shows(t, call(token, "etcdserverpb.Watch/Watch", `{"createRequest":`+keyOf("k")+`}`), `"revision":"2"`, "created")
		}
		shows(t, call(token, "etcdserverpb.Lease/LeaseGrant", `{"ID":"7","TTL":"600"}`))
		shows(t, call(token, "v3lockpb.Lock/Lock", `{"name":"`+encode("l")+`","lease":"7"}`), `"revision":"3"`)
		shows(t, call(token, "v3electionpb.Election/Campaign", `{"name":"`+encode("e")+`","lease":"7","value":"`+encode(name)+`"}`), `"rev":"4"`)
		shows(t, call(token, "v3electionpb.Election/Leader", `{"name":"`+encode("e")+`"}`), encode(name))
		shows(t, call(token, etcdRange, `{"key":"`+encode("k")+`","revision":"2"}`), encode(name))
		shows(t, call(token, "etcdserverpb.KV/Compact", `{"revision":"4"}`))
		shows(t, call(token, "etcdserverpb.Auth/AuthStatus", `{}`), `"revision":"4"`)
		shows(t, call("", "etcdserverpb.Auth/Authenticate", `{"name":"user-`+name+`","password":"secret"}`), `"revision":"4"`)
		shows(t, call(token, "etcdserverpb.Auth/UserList", `{}`), "permission_denied")
		hashes[call(token, "etcdserverpb.Maintenance/HashKV", `{}`).text("hash")] = true
		if status, body := s.v2(token, "PUT", "/v2/keys/two?prevExist=false", "value="+name); status != http.StatusCreated {
			t.Errorf("v2 of %s: %d %s", name, status, body)
		}
		shows(t, s.asRoot("KVService/Get", `{"namespace":"`+name+`","key":"/two"}`), name)
		s.expect(token, "KVService/Get", `{"key":"k"}`, "permission_denied")
	}
	if len(hashes) != len(doors) {
		t.Errorf("the tenants have the hashes %v", hashes)
	}
	shows(t, s.grpc(s.root, etcdRange, keyOf("k")), `"revision":"1"`)
}

func TestTenantByCertificate(t *testing.T) {
	t.Parallel()
	p := newPapers(t)
	p.save("other", p.issue(authority.Client("other", time.Hour)))
	testkit.Must(t, p.ca.Revoke(p.file("revoked.pem"), p.file("other.pem")))
	s := newSite(t, p.need)
	*s = *s.by(new(p.issue(authority.Client("root", time.Hour))))
	s.must("AuthService/AddUser", `{"name":"root"}`)
	s.must("AuthService/EnableAuth", `{}`)
	for _, name := range []string{"blue", "green"} {
		s.tenant(name)
		as := s.by(new(p.issue(authority.Client("user-"+name, time.Hour))))
		shows(t, as.grpc("", etcdPut, putOf("/k", name)), `"revision":"2"`)
		shows(t, as.connect("", etcdRange, keyOf("/k")), encode(name))
		if _, body := as.v2("", "GET", "/v2/keys/k", ""); !strings.Contains(body, name) {
			t.Errorf("v2 of %s: %s", name, body)
		}
	}
}

func TestRemappingEndsStreams(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	blue, green := s.tenant("blue"), s.tenant("green")
	// The user keeps its permissions in the old namespace, so only the mapping ends anything.
	s.must("AuthService/GrantRole", `{"user":"user-blue","role":"role-green"}`)
	watch := func(token string) pb.Watch_WatchClient {
		stream, err := pb.NewWatchClient(s.etcd).Watch(withToken(t, token))
		testkit.Must(t, err)
		testkit.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}))
		_, err = stream.Recv()
		testkit.Must(t, err)
		return stream
	}
	ended, stays := watch(blue), watch(green)
	shows(t, s.grpc(blue, "etcdserverpb.Lease/LeaseGrant", `{"ID":"7","TTL":"600"}`))
	renewals, err := pb.NewLeaseClient(s.etcd).LeaseKeepAlive(withToken(t, blue))
	testkit.Must(t, err)
	testkit.Must(t, renewals.Send(&pb.LeaseKeepAliveRequest{ID: 7}))
	_, err = renewals.Recv()
	testkit.Must(t, err)
	const lock = "v3lockpb.Lock/Lock"
	shows(t, s.grpc(blue, lock, `{"name":"`+encode("l")+`","lease":"7"}`))
	locked := make(chan answer, 1)
	go func() { locked <- s.grpc(blue, lock, `{"name":"`+encode("l")+`"}`) }()
	s.until("KVService/Get", `{"namespace":"blue","key":"l/7"}`, `"revision":"3"`)
	req, err := http.NewRequestWithContext(withToken(t, ""), http.MethodGet, s.url+"/v2/keys/k?wait=true", nil)
	testkit.Must(t, err)
	req.Header.Set("Authorization", "Bearer "+blue)
	waiting, err := s.http.Do(req)
	testkit.Must(t, err)
	defer func() { _ = waiting.Body.Close() }()

	s.remap("user-blue", "green")
	if _, err := ended.Recv(); !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
		t.Errorf("the watch: %v", err)
	}
	if _, err := renewals.Recv(); !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
		t.Errorf("the renewals: %v", err)
	}
	shows(t, <-locked, "unknown", "permission denied")
	if _, err := io.ReadAll(waiting.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the v2 wait: %v", err)
	}
	shows(t, s.grpc(blue, etcdPut, putOf("k", "moved")), `"revision":"2"`)
	if res, err := stays.Recv(); err != nil || len(res.GetEvents()) != 1 {
		t.Errorf("the other tenant's watch: %v, %v", res, err)
	}
	for _, record := range []string{"add user user-blue role-blue with the etcd namespace blue", "set the etcd namespace of user-blue to green"} {
		if !strings.Contains(s.audit(), record) {
			t.Errorf("the audit log lacks %q", record)
		}
	}
}

func TestTenantNeverFallsBack(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	blue := s.tenant("blue")
	s.must("AuthService/GrantPermission", `{"role":"role-blue","permission":{"thing":"key","rights":["admin"]}}`)
	s.expect(s.root, "AuthService/DisableAuth", `{}`, "user-blue")
	shows(t, s.grpc(s.root, "etcdserverpb.Auth/AuthDisable", `{}`), "invalid_argument", "user-blue")

	s.must("NamespaceService/DeleteNamespace", `{"name":"blue"}`)
	s.until("NamespaceService/CreateNamespace", `{"name":"blue"}`, `"name":"blue"`)
	shows(t, s.grpc(blue, etcdPut, putOf("k", "v")), "failed_precondition", "was deleted")
	if status, body := s.v2(blue, "PUT", "/v2/keys/k", "value=v"); status/100 == 2 || !strings.Contains(body, "was deleted") {
		t.Errorf("v2: %d %s", status, body)
	}
	shows(t, s.asRoot("AuthService/ListUsers", `{}`), `"etcdNamespace":"@`)

	s.remap("user-blue", "")
	shows(t, s.grpc(blue, etcdPut, putOf("k", "v")))
	s.must("AuthService/DisableAuth", `{}`)
	s.expect("", "TenantService/SetEtcdNamespace", `{"user":"user-blue","etcdNamespace":"blue"}`, "only while authentication is enabled")
	s.expect("", "AuthService/AddUser", `{"name":"new","etcdNamespace":"blue"}`, "only while authentication is enabled")
}

func TestTenantSnapshots(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	blue, green := s.tenant("blue"), s.tenant("green")
	s.user("user-plain")
	shows(t, s.grpc(blue, etcdPut, putOf("k", "value-blue")))
	shows(t, s.grpc(green, etcdPut, putOf("k", "value-green")))
	check := func(token string, has []string, lacks ...string) {
		t.Helper()
		stream, err := pb.NewMaintenanceClient(s.etcd).Snapshot(withToken(t, token), &pb.SnapshotRequest{})
		testkit.Must(t, err)
		var file []byte
		for res, err := stream.Recv(); err != io.EOF; res, err = stream.Recv() {
			testkit.Must(t, err)
			file = append(file, res.GetBlob()...)
		}
		for i, text := range append(has, lacks...) {
			if want := i < len(has); bytes.Contains(file, []byte(text)) != want {
				t.Errorf("the snapshot has %q: %t", text, !want)
			}
		}
	}
	check(blue, []string{"value-blue"}, "green", "user-", "role-", "$2a$")
	check(s.root, []string{"user-plain", "$2a$"}, "blue", "green")
	s.remap("root", "blue")
	check(s.root, []string{"value-blue", "user-blue", "role-blue"}, "green", "user-plain")
}

func TestTenantSizeAndAlarm(t *testing.T) {
	t.Parallel()
	const quota = 1 << 20
	s := newGuarded(t)
	green := s.tenant("green")
	_, err := s.node.Cluster().CreateNamespace(t.Context(), "blue", api.NamespaceOptions{MaxBytes: quota})
	testkit.Must(t, err)
	blue := s.tenantOf("blue")
	kv, upkeep := pb.NewKVClient(s.etcd), pb.NewMaintenanceClient(s.etcd)
	look := func(token string) (*pb.StatusResponse, []*pb.AlarmMember) {
		status, err := upkeep.Status(withToken(t, token), &pb.StatusRequest{})
		testkit.Must(t, err)
		alarms, err := upkeep.Alarm(withToken(t, token), &pb.AlarmRequest{})
		testkit.Must(t, err)
		return status, alarms.GetAlarms()
	}
	if status, alarms := look(blue); status.GetDbSizeQuota() != quota || len(alarms) > 0 {
		t.Errorf("the empty tenant: %v, %v", status, alarms)
	}
	for i := range 8 {
		value := make([]byte, quota/4)
		rand.Read(value)
		if _, err := kv.Put(withToken(t, blue), &pb.PutRequest{Key: []byte{byte(i)}, Value: value}); !errors.Is(err, rpctypes.ErrGRPCNoSpace) {
			testkit.Must(t, err)
		}
	}
	status, alarms := look(blue)
	if status.GetDbSize() < quota || len(status.GetErrors()) != 1 || len(alarms) != 1 || alarms[0].GetAlarm() != pb.AlarmType_NOSPACE {
		t.Errorf("the full tenant: %v, %v", status, alarms)
	}
	shows(t, s.grpc(blue, "etcdserverpb.Maintenance/Alarm", `{"action":"DEACTIVATE","alarm":"NOSPACE"}`))
	if status, alarms := look(green); status.GetDbSize() > quota/4 || len(status.GetErrors())+len(alarms) > 0 {
		t.Errorf("the other tenant: %v, %v", status, alarms)
	}
	if status, body := s.v2(blue, "GET", "/health", ""); status != http.StatusOK {
		t.Errorf("the node's health: %d %s", status, body)
	}
}
