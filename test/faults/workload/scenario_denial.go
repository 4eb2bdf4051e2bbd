package workload

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/script"
	"github.com/conclavehq/conclave/test/rig/profile"
)

var denialScenarios = []Scenario{
	{Name: "denial", Workload: history.Permissions, Authenticated: true, Every: 5 * time.Second, Proves: []string{"A1", "A2"}, run: deniedWrites},
	{Name: "etcd-denial", Workload: history.Permissions, Authenticated: true, Proves: []string{"A1"}, run: deniedEtcdWrites},
}

// requester is a client and a session of the user whose permissions change.
type requester struct {
	ctx context.Context
	*conclave.Client
	session *conclave.Session
}

// guardedCall is a write to the resource "x" that needs one of the rights of a permission.
type guardedCall struct {
	what, thing string
	// enough permits it, and tooFew does not.
	enough, tooFew string
	call           func(requester) error
}

var guardedCalls = []guardedCall{
	{"a put", "key", "write", "read", func(r requester) error { return errOf(r.Put(r.ctx, "x", "")) }},
	{"a delete", "key", "write", "read", func(r requester) error { return errOf(r.Delete(r.ctx, "x")) }},
	{"a put in the other branch", "key", "write", "read", func(r requester) error { return errOf(r.Txn().Else(conclave.OpPut("x", "")).Commit(r.ctx)) }},
	{"a nested put", "key", "write", "read", func(r requester) error {
		return errOf(r.Txn().Then(conclave.OpTxn(r.Txn().Then(conclave.OpPut("x", "")))).Commit(r.ctx))
	}},
	{"a delete that returns the value", "key", "read,write", "write", func(r requester) error { return errOf(r.Delete(r.ctx, "x", conclave.WithPrevious())) }},
	{"a compare", "key", "read,write", "write", func(r requester) error {
		return errOf(r.Txn().If(conclave.Version("x").Equal(0)).Then(conclave.OpPut("x", "")).Commit(r.ctx))
	}},
	{"a lock", "mutex", "write", "read", func(r requester) error {
		return r.session.Mutex("x").Do(r.ctx, func(context.Context, *conclave.Hold) error { return nil })
	}},
	{"a shared lock", "mutex", "write", "read", func(r requester) error {
		return r.session.Mutex("x", conclave.Shared()).Do(r.ctx, func(context.Context, *conclave.Hold) error { return nil })
	}},
	{"a mutex limit", "mutex", "admin", "read,write", func(r requester) error { return r.Mutex("x").SetLimit(r.ctx, 9) }},
	{"a campaign", "election", "write", "read", func(r requester) error {
		return r.session.Election("x").Lead(r.ctx, "", func(context.Context, *conclave.Term) error { return nil })
	}},
	{"an enqueue", "queue", "write", "read", func(r requester) error { return errOf(r.Queue("x").Enqueue(r.ctx, nil)) }},
	{"an enqueue in a transaction", "queue", "write", "read", func(r requester) error { return errOf(r.Txn().Then(conclave.OpEnqueue("x", nil)).Commit(r.ctx)) }},
	{"a claim", "queue", "read,write", "write", func(r requester) error {
		return errOf(r.session.Worker("x", conclave.WithClaimFor(time.Hour)).TryClaim(r.ctx, 1))
	}},
	{"a pause", "queue", "admin", "read,write", func(r requester) error { return r.Queue("x").Pause(r.ctx, "", 0) }},
	{"a queue limit", "queue", "admin", "read,write", func(r requester) error { return r.Queue("x").Set(r.ctx, conclave.MaxRunning(9)) }},
	{"an add", "counter", "write", "read", func(r requester) error { return errOf(r.Counter("x").Add(r.ctx, 1)) }},
	{"a take of IDs", "counter", "write", "read", func(r requester) error { return errOf(r.Counter("x").Take(r.ctx, 1)) }},
	{"a round", "barrier", "write", "read", func(r requester) error {
		return r.session.Barrier("x", 1).Do(r.ctx, func(context.Context, *conclave.Round) error { return nil })
	}},
	{"a take of tokens", "rate", "write", "read", func(r requester) error { return r.Rate("x", conclave.PerSecond(100), conclave.Burst(9)).Take(r.ctx) }},
	{"a rate", "rate", "admin", "read,write", func(r requester) error { return r.Rate("x").Set(r.ctx, conclave.PerSecond(100), conclave.Burst(9)) }},
	{"a registration", "service", "write", "read", func(r requester) error {
		return errOf(r.session.Register(r.ctx, conclave.Instance{Service: "x", ID: "1", Address: "127.0.0.1:1"}))
	}},
}

// deniedWrites tries writes with a permission that almost suffices, with one that does, and after its revocation.
func deniedWrites(t *trial) {
	ctx, user := t.ctx, profile.NamedUser(t.name)
	t.sdk = t.dial(conclave.WithRequestTimeout(5 * time.Second)) // a change of permissions waits for every shard, and is not retried
	role := func(name string, p conclave.Permission) string {
		name = t.name + "-" + name
		t.cleanup(func(ctx context.Context) { _ = t.sdk.DeleteRole(ctx, name) }) // only to keep the state small
		t.OK(t.sdk.GrantPermission(ctx, name, p))
		return name
	}
	t.cleanup(func(ctx context.Context) { _ = t.sdk.DeleteUser(ctx, user.Name) })
	t.OK(t.sdk.AddUser(ctx, user.Name, "", role("session", conclave.Permission{Namespace: t.name, Thing: "key", Name: "other", Rights: []string{"write"}})))
	r := requester{ctx: ctx, Client: t.dial(conclave.WithTLS(cheap(must(t.load.cfg.Profile.UserTLS(user)))))}
	r.session = must(r.NewSession(ctx, conclave.WithTTL(10*time.Minute)))
	t.sessions = append(t.sessions, r.session)
	defer func() {
		// A denial says nothing about an earlier attempt whose response was lost, so the SDK gives up the session.
		if cause := context.Cause(r.session.Context()); cause != nil && strings.Contains(cause.Error(), "could not be undone") {
			t.abandon(cause)
		}
	}()
	denied := func(guarantee string, g guardedCall, how string) {
		before := t.revision()
		t.Rejected(guarantee, g.what+" "+how, g.call(r), conclave.ErrPermissionDenied)
		t.Equal(guarantee, "the revision after "+g.what+" was denied", t.revision(), before)
	}
	for _, rights := range []string{"", "read", "write", "read,write"} {
		if rights != "" { // it replaces the last one
			role("session", conclave.Permission{Namespace: t.name, Rights: strings.Split(rights, ",")})
		}
		for _, g := range guardedCalls {
			if rights == "" || g.tooFew == rights {
				script.Checks{}.Rejected("A1", fmt.Sprintf("%s with the rights %q", g.what, rights), g.call(r), conclave.ErrPermissionDenied)
			}
		}
	}
	t.OK(t.sdk.RevokePermission(ctx, t.name+"-session", conclave.Permission{Namespace: t.name}))
	for _, i := range t.rand.Perm(len(guardedCalls))[:2] {
		g := guardedCalls[i]
		enough := conclave.Permission{Namespace: t.name, Thing: g.thing, Name: "x", Rights: strings.Split(g.enough, ",")}
		almost := enough
		anyOf(t, func() { almost.Namespace = "default" },
			func() { almost.Name, almost.Prefix = "", "x/" }, func() { almost.Thing = "partition" })()
		name := role(fmt.Sprint(i), almost)
		t.OK(t.sdk.GrantRole(ctx, user.Name, name))
		denied("A1", g, fmt.Sprintf("with %+v", almost))
		t.OK(t.sdk.GrantPermission(ctx, name, enough))
		t.Accepted("A1", g.what+" with its permission", g.call(r))
		switch t.rand.IntN(3) {
		case 0:
			t.OK(t.sdk.RevokePermission(ctx, name, enough))
		case 1:
			t.OK(t.sdk.RevokeRole(ctx, user.Name, name))
		default:
			t.OK(t.sdk.DeleteRole(ctx, name))
		}
		denied("A2", g, "after the revocation")
	}
}

// deniedEtcdWrites tries writes through etcd's API as a user who can only read. If one of them took effect
// despite its error, the log of "default" would have a write that the history does not explain.
func deniedEtcdWrites(t *trial) {
	c, err := t.load.pool.etcdClient(lane{workload: history.Permissions, node: t.rand.IntN(len(t.load.cfg.Endpoints)),
		namespace: "default", etcdPort: t.chance(2), user: users[history.Watches].Name})
	if err != nil {
		t.OK(errors.Join(errAbandoned, err))
	}
	write := clientv3.OpPut(t.name, "")
	for _, op := range []clientv3.Op{write, clientv3.OpDelete(t.name), clientv3.OpTxn(nil, nil, []clientv3.Op{write})} {
		err := t.within(func(ctx context.Context) error { return errOf(c.Do(ctx, op)) })
		if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.OK(errors.Join(errAbandoned, err)) // this client does not retry writes
		}
		t.Rejected("A1", "a write of a reader", err, rpctypes.ErrPermissionDenied)
	}
}
