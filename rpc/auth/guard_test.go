package auth

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// enable enables users past all guards, as on another node.
func enable(t testing.TB, c *cluster.Cluster) {
	t.Helper()
	for _, cmd := range []*logv1.Command{
		{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "root"}}},
		{Body: &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: []byte("key"), GrantRoot: true}}},
	} {
		if err := c.Tables().ChangeRights(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
}

func expectRefusal(t *testing.T, err error, want logv1.Reason) {
	t.Helper()
	refused, ok := errors.AsType[*api.RefusedError](err)
	if !ok || refused.Refusal.GetReason() != want {
		t.Errorf("got %v, want %v", err, want)
	}
}

// Promise A2: a node that knows of later rights and cannot read them permits nothing.
func TestUnreadableRights(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	late, cancel := context.WithCancel(t.Context())
	cancel()
	where, err := c.Namespace(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = g.Watch(late, where.Shard, feed.WatchRequest{Namespace: where.ID, Key: []byte("a")})
	expectRefusal(t, err, logv1.Reason_REASON_STALE_RIGHTS)
	_, err = g.Watch(t.Context(), where.Shard, feed.WatchRequest{Namespace: where.ID, Key: []byte("a")})
	expectRefusal(t, err, logv1.Reason_REASON_NOT_LOGGED_IN)
}

// A node that cannot read the latest permissions must not deny what they may grant.
func TestUnconfirmedDenialIsRetryable(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	where, err := c.Namespace(t.Context(), "")
	testkit.Must(t, err)
	unreachable, cancel := context.WithCancel(t.Context())
	cancel()
	watch := func(ctx context.Context) error {
		ada := &caller{login: func(t *table) *user { return t.named("ada") }}
		changes, err := g.Watch(with(ctx, ada), where.Shard, feed.WatchRequest{Namespace: where.ID, Key: []byte("a")})
		if err == nil {
			changes.Close()
		}
		return err
	}
	expectRefusal(t, watch(t.Context()), logv1.Reason_REASON_INVALID_TOKEN)
	for _, change := range []*logv1.Command{
		{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "ada"}}},
		{Body: &logv1.Command_GrantRole{GrantRole: &logv1.GrantRole{User: "ada", Role: "root"}}},
	} {
		testkit.Must(t, c.Tables().ChangeRights(t.Context(), change))
		expectRefusal(t, watch(unreachable), logv1.Reason_REASON_STALE_RIGHTS)
		if err = watch(t.Context()); change.GetAddUser() != nil {
			expectRefusal(t, err, logv1.Reason_REASON_PERMISSION_DENIED)
		}
	}
	testkit.Must(t, err)
}

// Promise L11: the report of a closed stream needs no second attempt after a revocation.
func TestRevocationDoesNotRejectAReport(t *testing.T) {
	c, ctx := inprocess.Alone(t), Node(t.Context())
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	where, err := c.Namespace(ctx, "")
	testkit.Must(t, err)
	report := &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_DetachStream{DetachStream: &logv1.DetachStream{LeaseId: 7}}}
	if _, refusal := g.stamp(ctx, report); refusal != nil {
		t.Fatal(refusal)
	}
	testkit.Must(t, g.Change(ctx, "add", &logv1.Command{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "ada"}}}))
	testkit.Must(t, g.Change(ctx, "delete", &logv1.Command{Body: &logv1.Command_DeleteUser{DeleteUser: &logv1.DeleteUser{Name: "ada"}}}))
	result, err := c.Propose(ctx, where.Shard, report)
	if testkit.Must(t, err); result.GetRefusal().GetReason() != logv1.Reason_REASON_LEASE_NOT_FOUND {
		t.Errorf("got %v", result)
	}
}

// Promise A2: a change of the cluster that was let in without users is decided anew if they
// are enabled before it is made.
func TestEnabledMeanwhile(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	attempts := 0
	err := g.administer(t.Context(), "create namespace mine", func(ctx context.Context) error {
		if attempts++; attempts == 1 {
			enable(t, c)
		}
		_, err := c.CreateNamespace(ctx, "mine", api.NamespaceOptions{})
		return err
	})
	expectRefusal(t, err, logv1.Reason_REASON_NOT_LOGGED_IN)
	if attempts != 1 {
		t.Errorf("%d attempts were let in", attempts)
	}
}

// A table is behind a floor of later rights, but not behind that of a shard which has not heard
// yet that users are off.
func TestBehind(t *testing.T) {
	for _, test := range []struct {
		revision uint64
		enabled  bool
		floor    uint64
		behind   bool
	}{
		{0, false, 0, false}, {3, false, 0, false}, {3, true, 0, false},
		{3, true, 3, false}, {3, true, 4, true}, {4, true, 3, false},
		{3, false, 3, true}, {3, false, 4, true}, {4, false, 3, false},
	} {
		if got := newTable(&queryv1.Rights{Revision: test.revision, Enabled: test.enabled}).behind(test.floor); got != test.behind {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// Pages that are open to everybody answer without a majority, whatever a request says about its
// user: nothing is read before somebody asks who it is.
func TestNobodyAsksForTheUser(t *testing.T) {
	withoutCluster := NewGuard(nil, Config{Log: zerolog.Nop()})
	for _, text := range []string{"Bearer token", "Basic cm9vdDpyb290", "root"} {
		if callerOf(withoutCluster.Caller(t.Context(), text, nil, "")) == nil {
			t.Errorf("%s: no caller", text)
		}
	}
}

// A token that is newer than the key that a node knows counts with the next key.
func TestTokenOfLaterKey(t *testing.T) {
	began := time.Now()
	login := shown(token{user: 7, expires: began.Add(time.Minute)}.sign([]byte("new")), began)
	users := []*queryv1.User{{Name: "ada", Id: 7}}
	if login(newTable(&queryv1.Rights{Users: users, TokenKey: []byte("old")})) != nil {
		t.Error("the old key proves it")
	}
	if u := login(newTable(&queryv1.Rights{Users: users, TokenKey: []byte("new")})); u.GetName() != "ada" {
		t.Errorf("the new key proves %v", u)
	}
}

// A name that no user has takes no more memory than one that a user could have.
func TestLongNames(t *testing.T) {
	g := NewGuard(nil, Config{Log: zerolog.Nop()})
	if g.remember(t.Context(), g.table.Load(), strings.Repeat("x", 50_000), "password") != nil {
		t.Error("there is such a user")
	}
	for key := range g.logins.guessers {
		if len(key) > 300 {
			t.Errorf("%d bytes are kept for a name", len(key))
		}
	}
}

// The places in line that a change of rights left behind, because its node failed, are given up by
// another one.
func TestPlacesLeftBehind(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	for _, cmd := range []*logv1.Command{
		{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: "r"}}},
		{Body: &logv1.Command_GrantPermission{GrantPermission: &logv1.GrantPermission{Role: "r", Permission: &logv1.Permission{
			Thing: logv1.Thing_THING_MUTEX, RangeEnd: []byte{0}, Right: logv1.Right_RIGHT_WRITE,
		}}}},
		{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "ada", Roles: []string{"r"}}}},
	} {
		if err := c.Tables().ChangeRights(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	where, err := c.Namespace(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	ada := with(t.Context(), &caller{cert: certificateOf("ada")})
	acquire := func(lease, waitMS int64) *logv1.Result {
		t.Helper()
		session, err := g.Propose(ada, where.Shard, &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_GrantLease{
			GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 3_600_000},
		}})
		if err != nil || session.GetRefusal() != nil {
			t.Fatal(session.GetRefusal(), err)
		}
		result, err := g.Propose(ada, where.Shard, &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_AcquireMutex{
			AcquireMutex: &logv1.AcquireMutex{Name: "m", LeaseId: lease, WaitMs: waitMS},
		}})
		if err != nil || result.GetRefusal() != nil {
			t.Fatal(result.GetRefusal(), err)
		}
		return result
	}
	acquire(1, 0)
	if acquire(2, -1).GetAcquireMutex().GetTicket() == 0 {
		t.Fatal("nobody waits")
	}
	waiting := func() int64 {
		t.Helper()
		answer, err := c.Query(t.Context(), where.Shard, api.ReadOptions{}, &queryv1.Query{NamespaceId: where.ID, Body: &queryv1.Query_GetMutex{GetMutex: &queryv1.GetMutex{Name: "m"}}})
		if err != nil {
			t.Fatal(err)
		}
		return answer.GetGetMutex().GetMutex().GetWaiting()
	}
	revoke := &logv1.Command{Body: &logv1.Command_RevokeRole{RevokeRole: &logv1.RevokeRole{User: "ada", Role: "r"}}}
	grant := &logv1.Command{Body: &logv1.Command_GrantRole{GrantRole: &logv1.GrantRole{User: "ada", Role: "r"}}}
	change := func(cmd *logv1.Command) {
		t.Helper()
		if cmd == nil {
			return
		}
		if err := c.Tables().ChangeRights(t.Context(), proto.CloneOf(cmd)); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		name string
		// The guard has loaded the first change when it settles, but not the second.
		loaded, later *logv1.Command
		waiting       int64
	}{
		{name: "no change", waiting: 1},
		{name: "revoked and granted again", loaded: revoke, later: grant, waiting: 1},
		{name: "revoked", loaded: revoke},
	} {
		change(step.loaded)
		if _, err := g.latest(t.Context()); err != nil {
			t.Fatal(err)
		}
		change(step.later)
		if err := g.settle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := waiting(); got != step.waiting {
			t.Errorf("%s: %d wait, want %d", step.name, got, step.waiting)
		}
	}
}

// Who waits for several mutexes is shown without those that the caller may not read.
func TestHiddenMutexes(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	for _, cmd := range []*logv1.Command{
		{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: "r"}}},
		{Body: &logv1.Command_GrantPermission{GrantPermission: &logv1.GrantPermission{Role: "r", Permission: &logv1.Permission{
			Thing: logv1.Thing_THING_MUTEX, Key: []byte("m"), Right: logv1.Right_RIGHT_READ,
		}}}},
		{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "ada", Roles: []string{"r"}}}},
	} {
		if err := c.Tables().ChangeRights(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	where, err := c.Namespace(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for lease := range int64(2) {
		for _, cmd := range []*logv1.Command{
			{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease + 1, TtlMs: 3_600_000}}},
			{Body: &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{
				LeaseId: lease + 1, Ask: 1, WaitMs: -1, Parts: []*logv1.LockPart{{Name: "m"}, {Name: "secret"}},
			}}},
		} {
			cmd.NamespaceId = where.ID
			if result, err := g.Propose(with(t.Context(), &caller{cert: certificateOf("root")}), where.Shard, cmd); err != nil || result.GetRefusal() != nil {
				t.Fatal(result.GetRefusal(), err)
			}
		}
	}
	ask := &queryv1.Query{NamespaceId: where.ID, Body: &queryv1.Query_GetMutex{GetMutex: &queryv1.GetMutex{Name: "m", Waiters: 10}}}
	for user, want := range map[string][]string{"ada": {"m"}, "root": {"m", "secret"}} {
		answer, err := g.Query(with(t.Context(), &caller{cert: certificateOf(user)}), where.Shard, api.ReadOptions{}, ask)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, part := range answer.GetGetMutex().GetMutex().GetWaiters()[0].GetParts() {
			names = append(names, part.GetName())
		}
		if !slices.Equal(names, want) {
			t.Errorf("%s sees that somebody waits for %q, want %q", user, names, want)
		}
	}
}

// Places in line are looked for once all shards know of the change that took the right away: until
// then they let more in.
func TestSettleAfterShardsKnow(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	where, err := c.Namespace(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for range 20 { // the leader tells the shards, too, but seldom this fast
		result, err := c.Propose(t.Context(), api.SystemShard, &logv1.Command{
			Rights: math.MaxUint64, Body: &logv1.Command_RevokeTokens{RevokeTokens: &logv1.RevokeTokens{Name: "root"}},
		})
		if err != nil || result.GetRefusal() != nil {
			t.Fatal(result.GetRefusal(), err)
		}
		if _, err := g.latest(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := g.settle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if heard, floor := c.Floor(where.Shard), g.settled.Load(); heard < floor {
			t.Fatalf("the places were looked for by revision %d, but the shard knows %d", floor, heard)
		}
	}
}
