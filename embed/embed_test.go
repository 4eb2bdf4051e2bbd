package embed_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/test/rig/launch"
)

func post(t *testing.T, url, body string) string {
	t.Helper()
	response, err := http.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(answer)
}

// A node keeps what it acknowledged when it restarts on the same directory
// (promise D1), and its log reaches the program's logger.
func TestNodeKeepsItsData(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := t.TempDir()
	var lines bytes.Buffer
	for life := range 2 {
		node, err := embed.Start(ctx, embed.Config{Dir: dir, Logger: slog.New(slog.NewTextHandler(&lines, nil))})
		if err != nil {
			t.Fatal(err)
		}
		kv := node.Endpoints()[0] + "/conclave.v1.KVService/"
		if life == 0 {
			post(t, kv+"Put", `{"key":"k","value":{"text":"kept"}}`)
		} else if got := post(t, kv+"Get", `{"key":"k"}`); !strings.Contains(got, "kept") {
			t.Errorf("after the restart: %s", got)
		}
		if err := node.Stop(); err != nil {
			t.Error(err)
		}
		<-node.Done()
	}
	if !strings.Contains(lines.String(), "ready to serve client requests") {
		t.Errorf("the program's logger heard nothing: %q", lines.String())
	}
}

func TestStartSaysWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		cfg  embed.Config
		want string
	}{
		{embed.Config{}, "Config.Dir is empty"},
		{embed.Config{Dir: t.TempDir(), ClientURL: "localhost"}, "Config.ClientURL"},
		{embed.Config{Dir: t.TempDir(), Name: "a b"}, "--name"},
	} {
		_, err := embed.Start(t.Context(), c.cfg)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want an error with %q", c.cfg, err, c.want)
		}
	}
}

func Example() {
	dir, err := os.MkdirTemp("", "conclave-example-")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	node, err := embed.Start(context.Background(), embed.Config{Dir: dir})
	if err != nil {
		panic(err)
	}
	fmt.Println(len(node.Endpoints()), "endpoint")
	fmt.Println(node.Stop())
	// Output:
	// 1 endpoint
	// <nil>
}

// Nodes that know one secret word encrypt what they tell each other, and do not talk to one
// that does not know it.
func TestPeersWithAutoTLS(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	addresses := launch.Addresses(3)
	cluster := fmt.Sprintf("a=https://%s,b=https://%s,c=https://%s", addresses[0], addresses[1], addresses[2])
	start := func(i int, token string) (*embed.Node, error) {
		return embed.Start(ctx, embed.Config{
			Dir: t.TempDir(), Name: string(rune('a' + i)), InitialCluster: cluster, ClusterToken: token,
			PeerURL: "https://" + addresses[i], PeerTLS: embed.TLS{Auto: true},
		})
	}
	var starting sync.WaitGroup
	for i := range 2 {
		starting.Go(func() {
			node, err := start(i, "a long secret word")
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { _ = node.Stop() })
		})
	}
	if starting.Wait(); t.Failed() {
		return
	}
	brief, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	ctx = brief
	if node, err := start(2, "a guess"); err == nil {
		t.Errorf("a node with another word is part of the cluster: %v", node.Stop())
	}
}

// Certificates as etcd's users have them name no node, but its host.
func TestPeersKnownByHost(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a machine has one loopback address elsewhere")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca, err := authority.New("etcd-ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	if err := ca.Save(file("ca.crt"), file("ca.key")); err != nil {
		t.Fatal(err)
	}
	var urls, members []string
	for i, address := range launch.Addresses(3) {
		_, port, _ := net.SplitHostPort(address)
		host := fmt.Sprintf("127.0.0.%d", i+1)
		urls = append(urls, "https://"+host+":"+port)
		members = append(members, fmt.Sprintf("m%d=%s", i, urls[i]))
		template := authority.Server("machine", []string{host}, time.Hour)
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
		pair, err := ca.Issue(template)
		if err != nil {
			t.Fatal(err)
		}
		if err := pair.Save(file(host+".crt"), file(host+".key")); err != nil {
			t.Fatal(err)
		}
	}
	start := func(i, cert int) error {
		pair := file(fmt.Sprintf("127.0.0.%d", cert+1))
		node, err := embed.Start(ctx, embed.Config{
			Dir: t.TempDir(), Name: fmt.Sprint("m", i), InitialCluster: strings.Join(members, ","), PeerURL: urls[i],
			PeerTLS: embed.TLS{CertFile: pair + ".crt", KeyFile: pair + ".key", TrustedCAFile: file("ca.crt")},
		})
		if err == nil {
			t.Cleanup(func() { _ = node.Stop() })
		}
		return err
	}
	if err := start(0, 1); err == nil || !strings.Contains(err.Error(), "the other nodes would reject") {
		t.Errorf("a node with the certificate of another machine: %v", err)
	}
	var starting sync.WaitGroup
	for i := range 3 {
		starting.Go(func() {
			if err := start(i, i); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
}
