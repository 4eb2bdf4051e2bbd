package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/node"
)

// An etcd client that asks for the members on the port for etcd's clients gets such ports,
// and one that asks on the client port gets client ports. Each kind works.
func TestMembersAreToldTheKindOfPortAsked(t *testing.T) {
	testtier.Slow(t)
	nodes := startThree(t)
	var clientURLs, etcdURLs []string
	for _, n := range nodes {
		clientURLs = append(clientURLs, n.URLs()...)
		etcdURLs = append(etcdURLs, n.EtcdURLs()...)
	}
	for port, want := range map[string][]string{nodes[1].URLs()[0]: clientURLs, nodes[1].EtcdURLs()[0]: etcdURLs} {
		slices.Sort(want)
		wantMembers(t, port, want)
	}

	gone := nodes[0].EtcdURLs()[0]
	if err := nodes[0].Stop(t.Context()); err != nil {
		t.Error(err)
	}
	if machines := fetch(t, http.MethodGet, nodes[1].EtcdURLs()[0]+"/v2/machines"); !strings.Contains(machines, gone) {
		t.Errorf("without the node at %s, the members are %s", gone, machines)
	}
}

// wantMembers waits until all APIs for members name the wanted URLs, and uses each.
func wantMembers(t *testing.T, port string, want []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{port}, Context: ctx})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	check := func(ctx context.Context) error {
		client.SetEndpoints(port) // an early Sync gets the client URLs of nodes that have not reported yet
		if err := client.Sync(ctx); err != nil {
			return err
		}
		got := slices.Sorted(slices.Values(client.Endpoints()))
		if machines := strings.Split(fetch(t, http.MethodGet, port+"/v2/machines"), ", "); !slices.Equal(got, want) || !slices.Equal(machines, want) {
			return fmt.Errorf("asked on %s, the members are %q and %q, want %q", port, got, machines, want)
		}
		if list := fetch(t, http.MethodPost, port+"/v3/cluster/member/list"); !strings.Contains(list, want[0]) {
			return fmt.Errorf("asked on %s, the gateway's list has no %s: %s", port, want[0], list)
		}
		return nil
	}
	testkit.Eventually(t, 30*time.Second, check) // the nodes hear of each other twice a second
	for _, url := range want {
		client.SetEndpoints(url)
		if _, err := client.Get(ctx, "k"); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func fetch(t *testing.T, method, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// startThree starts the nodes of a cluster.
func startThree(t *testing.T) []*node.Node {
	t.Helper()
	var initial []string
	peers := make([]net.Listener, 3)
	for i := range peers {
		peers[i] = listen(t)
		initial = append(initial, fmt.Sprintf("n%d=http://%s", i+1, peers[i].Addr()))
	}
	nodes := make([]*node.Node, len(peers))
	var starts sync.WaitGroup
	for i, l := range peers {
		s := settings(t)
		s.Name = fmt.Sprintf("n%d", i+1)
		s.InitialCluster = strings.Join(initial, ",")
		s.InitialAdvertisePeerURLs = "http://" + l.Addr().String()
		s.ListenEtcdURLs = "http://127.0.0.1:0"
		opts := node.Options{Settings: s, PeerListener: l, ClientListeners: []net.Listener{listen(t)}, Log: zerolog.Nop()}
		starts.Go(func() {
			var err error
			if nodes[i], err = node.Start(t.Context(), opts); err != nil {
				t.Error(err)
			}
		})
	}
	if starts.Wait(); t.Failed() {
		t.FailNow()
	}
	for _, n := range nodes {
		t.Cleanup(func() { _ = n.Stop(context.Background()) })
		select {
		case <-n.Ready():
		case <-time.After(30 * time.Second):
			t.Fatal("a node is not ready")
		}
	}
	return nodes
}
