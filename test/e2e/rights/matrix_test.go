package rights

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// row says what one call needs. A call may have several rows: for its own things and for
// those of others, for one name and for many.
type row struct {
	call string
	// body is the request. $name is the name that it is for, $name64 the same for fields of
	// bytes; $mine is the caller's session, $theirs that of somebody else. What before
	// returns has names, too.
	body string
	// needs is what judge takes. or is enough, too.
	needs, or string
	// before brings about what the call is for. Its work is kept until a call may have used it.
	before func(c *cell) vars
	// own is set if that work belongs to the caller, and the body does not show it.
	own bool
	// fails is the code of an allowed call that fails for another reason than rights.
	fails string
	// shows is in the answer of an allowed call.
	shows string
	// item is in the answer of a list if the caller has what lists says.
	item, lists string
	// disables is set for calls after which there are no users: only refused ones are made.
	disables bool
	// hashes is set for calls that take long, as they hash passwords: few are made.
	hashes bool
}

type vars map[string]string

// cell is one call of one identity for one name.
type cell struct {
	*site
	who             *identity
	namespace, name string
}

// target is where a call goes.
type target struct{ namespace, name string }

// door is a way to make calls.
type door struct {
	name    string
	targets []target
	call    func(s *site, token, call, body string) answer
	// takes reports whether a call can be made this way.
	takes func(r row, method protoreflect.MethodDescriptor) bool
}

func all(row, protoreflect.MethodDescriptor) bool { return true }

// inGateway takes what etcd's JSON gateway has, but for streams of requests.
func inGateway(_ row, method protoreflect.MethodDescriptor) bool {
	return !method.IsStreamingClient() && pathOf(method) != ""
}

func unary(r row, method protoreflect.MethodDescriptor) bool {
	return !method.IsStreamingClient() && !method.IsStreamingServer() && !r.hashes
}

// Promise A1: every call of the native API is refused, and shows and changes nothing, unless
// the user has what it needs.
func TestNative(t *testing.T) {
	t.Parallel()
	run(t, native, []door{
		{"Connect", []target{{"default", "b/a"}, {"default", "b0"}, {"other", "b/a"}}, (*site).connect, all},
		{"the pipeline", []target{{"default", "b/a"}}, (*site).pipeline, unary},
	})
}

// Promise A1, for etcd's API.
func TestEtcd(t *testing.T) {
	t.Parallel()
	run(t, etcds, []door{
		{"gRPC", []target{{"default", "b/a"}, {"default", "b0"}}, (*site).grpc, all},
		{"Connect", []target{{"default", "b/a"}}, (*site).connect, unary},
	})
}

// run makes the calls of a table through some doors, as everybody.
func run(t *testing.T, table []row, doors []door) {
	s := newSite(t)
	s.populate()
	m := &matrix{site: s}
	m.each(table, doors)
	m.report(2000)
	if a := s.connect(s.root, "conclave.v1.AuthService/DisableAuth", `{}`); a.code != "" {
		t.Errorf("root cannot disable users: %s", a.body)
	}
	if a := s.connect("", "conclave.v1.KVService/Get", `{"key":"b/a"}`); a.code != "" {
		t.Errorf("nobody can read a key when there are no users: %s", a.body)
	}
}

// matrix makes the calls.
type matrix struct {
	*site
	cells, allowed, byRule int
}

// each makes the calls of a table through some doors.
func (m *matrix) each(table []row, doors []door) {
	m.t.Helper()
	for _, d := range doors {
		for _, r := range table {
			if r.needs == elsewhere || !d.takes(r, methodOf(r.call)) {
				continue
			}
			for i, at := range d.targets {
				if i > 0 && (!strings.Contains(r.body, "$name") && !r.namespaced() || r.hashes) {
					break // it would be the same call again
				}
				m.fill(d, r, at, d.targets[0])
			}
		}
	}
}

// holderOfALoss matches the identity in the log line of a lost grant. Other users may not see it, but the operator does.
var holderOfALoss = regexp.MustCompile(`"identity":"secret"([^\n]*"a holder has lost its grant")`)

// report fails the test if there were fewer cells, or if they show little.
func (m *matrix) report(least int) {
	m.t.Helper()
	m.t.Logf("%d cells, %d of them allowed, %d refused after they were proposed", m.cells, m.allowed, m.byRule)
	if m.cells < least || m.allowed < m.cells/10 || m.allowed > m.cells*9/10 {
		m.t.Errorf("%d cells, %d of them allowed: they show little", m.cells, m.allowed)
	}
	for _, file := range []string{m.settings.AuditLog, m.logFile()} {
		text := holderOfALoss.ReplaceAllString(m.readFile(file), "$1")
		for _, secret := range []string{"secret", kept, m.root, m.stranger.token, "$2a$"} { // promise A3
			if at := strings.Index(text, secret); at >= 0 {
				m.t.Errorf("%s has %q: %.300s", file, secret, text[max(0, at-200):])
			}
		}
	}
}

func (r row) namespaced() bool { return methodOf(r.call).Input().Fields().ByName("namespace") != nil }

// personal reports whether a row's state depends on who calls.
func (r row) personal() bool {
	return r.own || strings.Contains(r.body, "$mine") || strings.Contains(r.body, "$me")
}

// judge returns the verdict on a row's call by an identity.
func (r row) judge(who *identity, at target) verdict {
	want := judge(who, r.needs, at.namespace, at.name)
	if want == denied && r.or != "" {
		want = judge(who, r.or, at.namespace, at.name)
	}
	return want
}

// fill makes a call for one name as every identity, except for who is refused there as before
// at another name.
func (m *matrix) fill(d door, r row, at, before target) {
	var ready vars
	var (
		seen  []proto.Message // the state when the shards were at known
		known string
	)
	for _, who := range m.identities {
		want := r.judge(who, at)
		if who == m.stranger || r.disables && want == allowed || r.hashes && who.user && who.name != "root" ||
			at != before && want != allowed && r.judge(who, before) == want {
			continue
		}
		c := &cell{site: m.site, who: who, namespace: at.namespace, name: at.name}
		if r.before != nil && (ready == nil || r.personal() && who.user) {
			ready = r.before(c)
		}
		body := m.request(c, r, ready)
		if applied := m.applied(); want != allowed && who.user && known != applied {
			seen, known = m.state(), m.applied()
		}
		got, moved := m.make(d, r, who, body)
		m.cells++
		where := fmt.Sprintf("%s over %s, user %q, %s", r.call, d.name, who.name, body)
		// An administrator's backup or snapshot has everything that a restored cluster needs.
		saves := strings.HasSuffix(r.call, "/Backup") || strings.HasSuffix(r.call, "Snapshot")
		credentials := saves && judge(who, "admin cluster", at.namespace, at.name) == allowed
		if !credentials && (strings.Contains(got.body, "$2a$") || strings.Contains(got.body, encode("$2a$")[:5])) {
			m.t.Errorf("%s: shows the hash of a password: %s", where, got.body)
		}
		if want == allowed {
			m.allowed++
			ready = nil
			m.checkAllowed(where, r, c, got)
			continue
		}
		if !refusedAs(want, got) {
			m.t.Errorf("%s: %s %s, want %s", where, got.code, got.body, want)
			ready = nil
		}
		if slices.ContainsFunc([]string{"secret", kept, "hidden", encode("hidden")}, func(text string) bool { return strings.Contains(got.body, text) }) {
			m.t.Errorf("%s: refused, but shows %s", where, got.body)
		}
		if !moved {
			continue
		}
		m.byRule++
		if !who.user {
			m.t.Errorf("%s: proposed for nobody", where)
		} else if changed := difference(seen, m.state()); changed != "" {
			m.t.Errorf("%s: refused, but changed %s", where, changed)
		}
		known = m.applied()
	}
}

// make makes a call, and reports whether anything was proposed meanwhile. For nobody nothing
// ever is, so what the node itself proposed at that moment is not there the next time.
func (m *matrix) make(d door, r row, who *identity, body string) (got answer, moved bool) {
	for range 3 {
		before := m.applied()
		got = d.call(cmp.Or(who.by, m.site), who.token, r.call, body)
		if moved = m.applied() != before; !moved || who.user {
			break
		}
	}
	return got, moved
}

// request returns the request of a cell.
func (m *matrix) request(c *cell, r row, ready vars) string {
	m.made++
	pairs := []string{
		"$name64", encode(c.name), "$name", c.name, "$mine", c.who.sessions[c.namespace], "$theirs", m.stranger.sessions[c.namespace],
		"$new", fmt.Sprint("new", m.made), "$me", c.who.name,
	}
	for name, value := range ready {
		pairs = append([]string{"$" + name, value}, pairs...)
	}
	body := strings.NewReplacer(pairs...).Replace(r.body)
	if r.namespaced() {
		body = strings.Replace(`{"namespace":"`+c.namespace+`",`+body[1:], ",}", "}", 1)
	}
	return body
}

func (m *matrix) checkAllowed(where string, r row, c *cell, got answer) {
	if got.code != r.fails {
		m.t.Errorf("%s: %s %s, want it to be carried out", where, got.code, got.body)
		return
	}
	if r.shows != "" && !strings.Contains(got.body, r.shows) {
		m.t.Errorf("%s: does not show %q: %s", where, r.shows, got.body)
	}
	if r.item == "" {
		return
	}
	item := m.request(c, row{call: "conclave.v1.AuthService/GetAuth", body: r.item}, nil)
	if listed, want := strings.Contains(got.body, item), judge(c.who, r.lists, c.namespace, c.name) == allowed; listed != want {
		m.t.Errorf("%s: lists %s: %v, want %v: %s", where, item, listed, want, got.body)
	}
}

// refusals are the texts of etcd's errors, some of which have no code.
var refusals = map[verdict][]string{
	denied:          {"etcdserver: permission denied"},
	unauthenticated: {"etcdserver: user name is empty", "etcdserver: invalid auth token"},
}

func refusedAs(want verdict, got answer) bool {
	return got.code == string(want) ||
		got.code != "" && slices.ContainsFunc(refusals[want], func(text string) bool { return strings.Contains(got.body, text) })
}

// elsewhere is the need of calls that carry others, and are the subject of other tests.
const elsewhere = "elsewhere"

// Every call has a row: a new one fails this test until the table says what it needs.
func TestTableIsComplete(t *testing.T) {
	known := map[string]bool{}
	for _, r := range slices.Concat(native, etcds) {
		known[r.call] = true
	}
	for _, pkg := range []protoreflect.FullName{"conclave.v1", "etcdserverpb", "v3lockpb", "v3electionpb"} {
		found := 0
		protoregistry.GlobalFiles.RangeFilesByPackage(pkg, func(file protoreflect.FileDescriptor) bool {
			for service := range each(file.Services()) {
				for method := range each(service.Methods()) {
					found++
					call := string(service.FullName()) + "/" + string(method.Name())
					if !known[call] {
						t.Errorf("%s is not in the table of what calls need", call)
					}
					delete(known, call)
				}
			}
			return true
		})
		if found == 0 {
			t.Errorf("package %s has no calls", pkg)
		}
	}
	for _, call := range slices.Sorted(maps.Keys(known)) {
		t.Errorf("the table has %s, which does not exist", call)
	}
}

// each iterates over a list of descriptors.
func each[T any](list interface {
	Len() int
	Get(i int) T
}) func(yield func(T) bool) {
	return func(yield func(T) bool) {
		for i := range list.Len() {
			if !yield(list.Get(i)) {
				return
			}
		}
	}
}

// numbers are the numbers of the unary calls in a pipeline.
var numbers = func() map[string]conclavev1.Procedure {
	all := map[string]conclavev1.Procedure{}
	protoregistry.GlobalFiles.RangeFilesByPackage("conclave.v1", func(file protoreflect.FileDescriptor) bool {
		for service := range each(file.Services()) {
			for method := range each(service.Methods()) {
				name := strings.TrimSuffix(string(service.Name()), "Service") + string(method.Name())
				for number, text := range conclavev1.Procedure_name {
					if strings.EqualFold(strings.ReplaceAll(strings.TrimPrefix(text, "PROCEDURE_"), "_", ""), name) {
						all[string(service.FullName())+"/"+string(method.Name())] = conclavev1.Procedure(number)
					}
				}
			}
		}
		return true
	})
	return all
}()

func compareNames(a, b string) int { return cmp.Compare(a, b) }
