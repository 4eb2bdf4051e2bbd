package clientv3

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/profile"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A watch and a lease outlive the connection: nothing is missed, and nothing comes
// twice.
func TestConnectionCut(t *testing.T) {
	rig.Each(t, func(t *testing.T, kind rig.Program) {
		t.Parallel()
		server := rig.Start(t, kind, 1).Nodes[0]
		for name, endpoint := range map[string]string{"native": server.Address(profile.EtcdPort), "client port": server.Address(profile.ClientPort)} {
			t.Run(name, func(t *testing.T) { survivesCuts(t, server.Address(profile.EtcdPort), testkit.StartProxy(t, endpoint)) })
		}
	})
}

func survivesCuts(t *testing.T, server string, p *testkit.Proxy) {
	const cuts, each = 5, 20
	ctx := testkit.Within(t, rig.Patience)
	c, writer := connect(t, p.Address().String()), connect(t, server)
	lease, err := c.Grant(ctx, 5)
	if err != nil {
		t.Fatal(err)
	}
	alive, err := c.KeepAlive(ctx, lease.ID)
	if err != nil {
		t.Fatal(err)
	}
	watch := c.Watch(ctx, key(t, ""), clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-watch
	go func() {
		for i := range cuts * each {
			if i%each == 0 && p.Disconnect() == 0 {
				t.Error("there was no connection to cut")
			}
			if _, err := writer.Put(ctx, key(t, "k"), strconv.Itoa(i)); err != nil {
				t.Error(err)
			}
		}
	}()
	for want := 0; want < cuts*each; {
		for _, e := range next(t, watch).Events {
			if string(e.Kv.Value) != strconv.Itoa(want) {
				t.Fatalf("event %d is %s", want, e.Kv.Value)
			}
			want++
		}
	}
	p.Disconnect()
	if r, err := c.Get(ctx, key(t, "k")); err != nil || string(r.Kvs[0].Value) != fmt.Sprint(cuts*each-1) {
		t.Errorf("a read: %v, %v", r, err)
	}
	for began := time.Now(); time.Since(began) < 2*time.Second; { // longer than the client waits to keep it alive again
		if r := <-alive; r == nil {
			t.Fatal("the lease was lost")
		}
	}
}
