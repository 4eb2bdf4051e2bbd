package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	{Name: "denied-wait", Workload: history.Permissions, Authenticated: true, Proves: []string{"A2"}, run: deniedWaits},
	{Name: "etcd-denial", Workload: history.Permissions, Authenticated: true, Proves: []string{"A1"}, run: deniedEtcdWrites},
}

// requester is a client and a session of the user whose permissions change.
type requester struct {
	ctx  context.Context
	user string
	*conclave.Client
	session *conclave.Session
}

// role adds a permission to a role of the trial, and returns the role's full name.
func (t *trial) role(name string, p conclave.Permission) string {
	name = t.name + "-" + name
	t.cleanup(func(ctx context.Context) { _ = t.sdk.DeleteRole(ctx, name) }) // only to keep the state small
	t.OK(t.sdk.GrantPermission(t.ctx, name, p))
	return name
}

// newRequester adds a user whose role "session" permits little more than a session.
func (t *trial) newRequester() requester {
	user := profile.NamedUser(t.name)
	t.sdk = t.dial(conclave.WithRequestTimeout(5 * time.Second)) // a change of permissions waits for every shard, and is not retried
	t.cleanup(func(ctx context.Context) { _ = t.sdk.DeleteUser(ctx, user.Name) })
	t.OK(t.sdk.AddUser(t.ctx, user.Name, "", t.role("session", conclave.Permission{Namespace: t.name, Thing: "key", Name: "other", Rights: []string{"write"}})))
	r := requester{ctx: t.ctx, user: user.Name, Client: t.dial(conclave.WithTLS(cheap(must(t.load.cfg.Profile.UserTLS(user)))))}
	r.session = must(r.NewSession(t.ctx, conclave.WithTTL(10*time.Minute)))
	t.sessions = append(t.sessions, r.session)
	return r
}

// checkRequester abandons the trial if the SDK has given up the session. It does so because a denial says nothing
// about an earlier attempt whose response was lost.
func (t *trial) checkRequester(r requester) {
	if cause := context.Cause(r.session.Context()); cause != nil && strings.Contains(cause.Error(), "could not be undone") {
		t.abandon(cause)
	}
}

// deniedWaits revokes a permission while the mutexes that its user waits for are released one after another.
func deniedWaits(t *trial) {
	const mutexes = 8
	ctx, r := t.ctx, t.newRequester()
	defer t.checkRequester(r)
	role, holder := t.role("locks", conclave.Permission{Namespace: t.name, Thing: "mutex", Rights: []string{"write"}}), t.session("holder")
	began := time.Now()
	t.OK(t.sdk.GrantRole(ctx, r.user, role))
	step := time.Since(began) / mutexes // a revocation takes about as long
	var holds []*conclave.Hold
	var waits []func() (*conclave.Hold, error)
	for i := range mutexes {
		holds = append(holds, must(holder.Mutex(fmt.Sprint(i)).Lock(ctx)))
		waits = append(waits, t.awaitLock(ctx, r.session, fmt.Sprint(i), 1))
	}
	calls := []func() (any, error){async(t, func(ctx context.Context) (any, error) { return nil, t.sdk.RevokeRole(ctx, r.user, role) })}
	for _, h := range holds[1:] {
		calls = append(calls, async(t, func(ctx context.Context) (any, error) { return nil, h.Unlock(ctx) }))
		t.sleep(step)
	}
	for _, result := range calls {
		must(result())
	}
	for i, result := range waits {
		if _, err := result(); err != nil || i == 0 {
			t.Rejected("A2", "a wait during the revocation", err, conclave.ErrPermissionDenied)
			t.eventually("A2", "the removal of a denied wait and of its grant", func() bool {
				t.checkRequester(r)
				m := must(t.sdk.GetMutex(ctx, fmt.Sprint(i)))
				return m.Waiting == 0 && (m.Hold == nil || m.Hold.Lease != r.session.ID())
			})
		}
	}
}

// deniedWrites tries writes with a permission that almost suffices, with one that does, and after its revocation.
func deniedWrites(t *trial) {
	ctx, r := t.ctx, t.newRequester()
	defer t.checkRequester(r)
	denied := func(guarantee string, g guardedCall, how string) {
		before := t.revision()
		t.Rejected(guarantee, g.what+" "+how, g.call(r), conclave.ErrPermissionDenied)
		t.Equal(guarantee, "the revision after "+g.what+" was denied", t.revision(), before)
	}
	for _, rights := range []string{"", "read", "write", "read,write"} {
		if rights != "" { // it replaces the last one
			t.role("session", conclave.Permission{Namespace: t.name, Rights: strings.Split(rights, ",")})
		}
		for _, g := range slices.Concat(guardedCalls, onlyDenied, beyondAKey) {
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
		name := t.role(fmt.Sprint(i), almost)
		t.OK(t.sdk.GrantRole(ctx, r.user, name))
		denied("A1", g, fmt.Sprintf("with %+v", almost))
		t.OK(t.sdk.GrantPermission(ctx, name, enough))
		t.Accepted("A1", g.what+" with its permission", g.call(r))
		switch t.rand.IntN(3) {
		case 0:
			t.OK(t.sdk.RevokePermission(ctx, name, enough))
		case 1:
			t.OK(t.sdk.RevokeRole(ctx, r.user, name))
		default:
			t.OK(t.sdk.DeleteRole(ctx, name))
		}
		denied("A2", g, "after the revocation")
	}
}

// deniedEtcdWrites tries writes through etcd's API as a user who can only read. If one of them took effect
// despite its error, the log of "default" would have a write that the history does not explain.
func deniedEtcdWrites(t *trial) {
	c, err := t.load.pool.etcdClient(route{workload: history.Permissions, node: t.rand.IntN(len(t.load.cfg.Endpoints)),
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
