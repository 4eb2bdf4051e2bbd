package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// A follower's disk hangs while it has a waiter of the SDK, and a watch and a lease of etcd's client. All move
// to other nodes, no put fails once it is aside, and it returns by itself.
func TestHungFollower(t *testing.T) {
	needStrace(t)
	c := &cluster{t: t}
	for _, member := range profile.Prepare(t, profile.Config{Open: true, Size: 3, EtcdPort: true}).Nodes {
		c.nodes = append(c.nodes, &node{Node: member, t: t})
	}
	c.client = dial(t, c.endpoints()...)
	c.start()
	ctx, hung, leader := testkit.Within(t, 2*patience), c.nodes[0], c.nodes[1]
	lead := func(n *node) {
		testkit.Eventually(t, patience, func(ctx context.Context) error { return c.client.MoveLeader(ctx, n.Name, 0) })
	}
	lead(hung)

	holder := testkit.Value(dial(t, leader.ClientURL).NewSession(ctx))(t)
	held := testkit.Value(holder.Mutex("job").Lock(ctx))(t)
	native := dial(t, c.endpoints()...)
	for range 20 { // a frequent writer moves to the leader
		testkit.Value(native.Put(ctx, "k", "v"))(t)
	}
	waiter := testkit.Value(native.NewSession(ctx, conclave.WithReleaseOnDisconnect(time.Second)))(t)
	granted := make(chan error, 1)
	go func() {
		_, err := waiter.Mutex("job").Lock(ctx)
		granted <- err
	}()
	hung.awaitPage("/metrics", http.StatusOK, "\nconclave_rpc_open_waits 1\n")
	lead(leader) // the wait stays where it is

	etcd := testkit.Value(clientv3.New(clientv3.Config{Endpoints: []string{hung.EtcdURL}, Logger: zap.NewNop()}))(t)
	defer etcd.Close()
	events := etcd.Watch(clientv3.WithRequireLeader(ctx), "watched", clientv3.WithCreatedNotify())
	<-events
	renewals := testkit.Value(etcd.KeepAlive(ctx, testkit.Value(etcd.Grant(ctx, 15))(t).ID))(t)
	<-renewals
	etcd.SetEndpoints(hung.EtcdURL, c.nodes[1].EtcdURL, c.nodes[2].EtcdURL)

	heal := hangDisk(t, hung)
	testkit.Value(dial(t, leader.ClientURL).Put(ctx, "first", "stops the follower's log"))(t)
	testkit.Must(t, held.Unlock(ctx))
	testkit.Value(dial(t, leader.ClientURL).Put(ctx, "watched", "1"))(t)
	testkit.Must(t, <-granted)
	if got := <-events; len(got.Events) != 1 {
		t.Errorf("the watch ended: %v", got.Err())
	}

	hung.awaitPage("/readyz", http.StatusServiceUnavailable, "this node has stepped aside (stale)")
	hung.awaitPage("/livez", http.StatusOK, "ok")
	for range 30 {
		testkit.Value(etcd.Put(ctx, "k", "v"))(t)
		testkit.Value(native.Put(ctx, "k", "v"))(t)
	}
	for len(renewals) > 0 {
		<-renewals
	}
	if <-renewals == nil {
		t.Error("the lease has expired")
	}
	if all := run(t, "status", "--endpoints", strings.Join(c.endpoints(), ",")).ok(t); !strings.Contains(all, "has a quorum") {
		t.Errorf("the status with all endpoints:\n%s", all)
	}
	if own := hung.on(t, "status"); own.code != 3 || !strings.Contains(own.stdout, "this node has stepped aside (stale)") {
		t.Errorf("the node's own status: %+v", own)
	}

	heal()
	hung.awaitPage("/readyz", http.StatusOK, "ok")
	testkit.Must(t, context.Cause(waiter.Context())) // the end of its presence stream was not a disconnect
	etcd.SetEndpoints(hung.EtcdURL)
	testkit.Value(etcd.Put(ctx, "k", "v"))(t)
	testkit.Value(dial(t, hung.ClientURL).Get(ctx, "k"))(t)
}

// hangDisk blocks each fsync of a node until heal is called.
func hangDisk(t *testing.T, n *node) (heal func()) {
	t.Helper()
	tracer := exec.Command("strace", "-f", "-o", os.DevNull, "-p", strconv.Itoa(n.PID()),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=600000000")
	messages := testkit.Value(tracer.StderrPipe())(t)
	testkit.Must(t, tracer.Start())
	heal = sync.OnceFunc(func() {
		_ = tracer.Process.Kill()
		_ = tracer.Wait()
	})
	t.Cleanup(heal)
	if _, err := messages.Read(make([]byte, 1024)); errors.Is(err, io.EOF) { // it says when it has attached
		t.Fatal("strace has exited")
	}
	return heal
}

// awaitPage waits until a path on the client port has a status and contains a text.
func (n *node) awaitPage(path string, code int, text string) {
	n.t.Helper()
	testkit.Eventually(n.t, patience, func(ctx context.Context) error {
		res, err := http.DefaultClient.Do(testkit.Value(http.NewRequestWithContext(ctx, http.MethodGet, n.ClientURL+path, nil))(n.t))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, err := io.ReadAll(res.Body); err != nil || res.StatusCode != code || !strings.Contains(string(body), text) {
			return fmt.Errorf("%s: %s, %.200q, %v", path, res.Status, body, err)
		}
		return nil
	})
}
