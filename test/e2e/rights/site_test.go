package rights

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/node"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// site is a node with users, of which the tests make calls.
type site struct {
	t        *testing.T
	settings config.Server
	node     *node.Node
	url      string
	etcd     *grpc.ClientConn
	http     *http.Client
	tls      *tls.Config // of http and of other connections; nil if they are plain
	pipes    map[string]*pipe

	identities []*identity
	// root is the token of the user who may do everything; the tests bring things into the
	// state that a call needs with it.
	root string
	// stranger is a user without rights, whose sessions hold what belongs to somebody else.
	stranger *identity
	// made counts the names that calls made up.
	made int
}

// patience bounds what should take no time.
const patience = time.Minute

// newSite starts a node. change may change its settings.
func newSite(t *testing.T, change ...func(*config.Server)) *site {
	t.Helper()
	peers := testport.Listen(t)
	s := prepareSite(t, peers, change...)
	s.start(peers)
	s.dialEtcd(s.node.EtcdURLs()[0])
	return s
}

// prepareSite returns the site of a node that is not started.
func prepareSite(t *testing.T, peers net.Listener, change ...func(*config.Server)) *site {
	t.Helper()
	settings := config.Default()
	settings.DataDir = t.TempDir()
	settings.ListenClientURLs = "http://127.0.0.1:0"
	settings.ListenEtcdURLs = "http://127.0.0.1:0"
	settings.ListenPeerURLs = "http://127.0.0.1:0"
	settings.DataShards = 1
	settings.AuditLog = filepath.Join(settings.DataDir, "audit.json")
	settings.InitialAdvertisePeerURLs = "http://" + peers.Addr().String()
	settings.InitialCluster = settings.Name + "=" + settings.InitialAdvertisePeerURLs
	for _, f := range change {
		f(&settings)
	}
	if err := settings.Validate(); err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, settings: settings, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}}, pipes: map[string]*pipe{}}
	t.Cleanup(s.http.CloseIdleConnections)
	return s
}

// start starts the node, or starts it again, and waits until it serves.
func (s *site) start(peers net.Listener) {
	s.t.Helper()
	s.launch(peers)
	s.awaitReady()
}

func (s *site) launch(peers net.Listener) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	log, err := os.OpenFile(s.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	n, err := node.Start(ctx, node.Options{Settings: s.settings, PeerListener: peers, Log: zerolog.New(log).Level(zerolog.DebugLevel)})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = n.Stop(context.Background()) })
	s.node, s.url = n, n.URLs()[0]
}

func (s *site) awaitReady() {
	s.t.Helper()
	select {
	case <-s.node.Ready():
	case <-time.After(patience):
		s.t.Fatal("the node is not ready")
	}
}

func listen(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// answer is how a call ended: code is empty if it succeeded. body has all that the caller
// was shown.
type answer struct {
	code, body string
}

// fields returns the fields of a JSON answer.
func (a answer) fields() map[string]any {
	fields := map[string]any{}
	_ = json.Unmarshal([]byte(a.body), &fields)
	return fields
}

// text returns a field of a JSON answer.
func (a answer) text(field string) string { return fmt.Sprint(a.fields()[field]) }

// must makes a call of the native API as root.
func (s *site) must(call, body string) answer {
	s.t.Helper()
	a := s.asRoot(call, body)
	if a.code != "" {
		s.t.Fatalf("%s %s: %s", call, body, a.body)
	}
	return a
}

func (s *site) asRoot(call, body string) answer {
	s.t.Helper()
	return s.connect(s.root, "conclave.v1."+call, body)
}

// audit returns the audit log.
func (s *site) audit() string { return s.readFile(s.settings.AuditLog) }

// logFile is what the node logs to, all of it.
func (s *site) logFile() string { return filepath.Join(s.settings.DataDir, "node.log") }

func (s *site) readFile(name string) string {
	s.t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}

// applied returns how far the node's shards are. What does not move them changes nothing.
func (s *site) applied() string {
	text := ""
	for _, shard := range s.node.Cluster().Status().Shards {
		text += fmt.Sprint(shard.Shard, ":", shard.Applied, " ")
	}
	return text
}

// leftOut are the fields that change by themselves.
var leftOut = []protoreflect.Name{"remaining_ms", "expires_in_ms", "due_in_ms", "oldest_ready_ms", "stalled_ms", "revision"}

// state returns all that there is, one thing after the other.
func (s *site) state() []proto.Message {
	s.t.Helper()
	var all []proto.Message
	c := s.node.Cluster()
	look := func(shard uint64, q *queryv1.Query) {
		answer, err := c.Query(s.t.Context(), shard, api.ReadOptions{}, q)
		for began := time.Now(); err != nil && time.Since(began) < patience; { // the leader may change just now
			answer, err = c.Query(s.t.Context(), shard, api.ReadOptions{}, q)
		}
		if err != nil || answer.GetRefusal() != nil {
			s.t.Fatalf("%v: %v %v", q, err, answer.GetRefusal())
		}
		steady(answer.ProtoReflect())
		all = append(all, answer)
	}
	for _, name := range namespaces {
		in, err := c.Namespace(s.t.Context(), name)
		if err != nil {
			s.t.Fatal(err)
		}
		look(in.Shard, &queryv1.Query{NamespaceId: in.ID, Body: &queryv1.Query_Range{Range: &logv1.Range{RangeEnd: []byte{0}}}})
		look(in.Shard, &queryv1.Query{NamespaceId: in.ID, Body: &queryv1.Query_ListLeases{ListLeases: &queryv1.ListLeases{Limit: 10_000}}})
		look(in.Shard, &queryv1.Query{NamespaceId: in.ID, Body: &queryv1.Query_ListMutexes{ListMutexes: &queryv1.ListMutexes{}}})
		look(in.Shard, &queryv1.Query{NamespaceId: in.ID, Body: &queryv1.Query_ListElections{ListElections: &queryv1.ListElections{}}})
		look(in.Shard, &queryv1.Query{NamespaceId: in.ID, Body: &queryv1.Query_ListQueues{ListQueues: &queryv1.ListQueues{}}})
		look(in.Shard, &queryv1.Query{NamespaceId: in.ID, Body: &queryv1.Query_ListInstances{ListInstances: &queryv1.ListInstances{}}})
	}
	look(api.SystemShard, &queryv1.Query{Body: &queryv1.Query_GetRights{GetRights: &queryv1.GetRights{}}})
	look(api.SystemShard, &queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	return all
}

// steady removes what changes by itself.
func steady(m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case slices.Contains(leftOut, field.Name()):
			m.Clear(field)
		case field.IsList() && field.Message() != nil:
			for i := range value.List().Len() {
				steady(value.List().Get(i).Message())
			}
		case field.Message() != nil && !field.IsMap():
			steady(value.Message())
		}
		return true
	})
}

// difference returns what changed from one state to another, empty if nothing did.
func difference(before, after []proto.Message) string {
	text := ""
	for i := range after {
		if !proto.Equal(before[i], after[i]) {
			was, is := fmt.Sprint(before[i]), fmt.Sprint(after[i])
			same := 0
			for same < min(len(was), len(is)) && was[same] == is[same] {
				same++
			}
			text += fmt.Sprintf("%.100s … %.200q to %.200q\n", is, was[same:], is[same:])
		}
	}
	return text
}
