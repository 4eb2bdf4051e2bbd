package node_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/node"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A node serves clients on a socket of its machine, also where a killed process left one, and
// tells no other node of it.
func TestUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	left, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	s := settings(t)
	s.ListenClientURLs = "unix://" + path + ",http://127.0.0.1:0"
	s.AdvertiseClientURLs = s.ListenClientURLs
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Start(t.Context(), node.Options{Settings: s, Log: zerolog.Nop()}); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("a socket that somebody serves: %v", err)
	}
	left.SetUnlinkOnClose(false)
	if err := left.Close(); err != nil {
		t.Fatal(err)
	}
	n := startWith(t, node.Options{Settings: s, Log: zerolog.Nop()})
	t.Cleanup(func() { _ = n.Stop(context.Background()) })

	for name, options := range map[string][]conclave.Option{"streams": nil, "requests": {conclave.WithoutPipeline()}} {
		client, err := conclave.Dial(t.Context(), []string{"unix://" + path}, options...)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := client.Put(t.Context(), name, "v"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := client.Health(t.Context(), client.Endpoints()[0]); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", path)
	}}
	defer transport.CloseIdleConnections()
	res, err := (&http.Client{Transport: transport}).Get("http://localhost/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err != nil || string(body) != "ok\n" {
		t.Errorf("%q, %v", body, err)
	}
	for _, member := range n.Cluster().Status().Members {
		if urls := strings.Join(member.GetClientUrls(), ","); strings.Contains(urls, "unix") || urls == "" {
			t.Errorf("others are told %q", urls)
		}
	}
}

// With --socket-reuse-port another node takes over a port before the first one stops.
func TestSocketReusePort(t *testing.T) {
	testtier.Slow(t)
	s := settings(t)
	s.SocketReusePort = true
	first := startWith(t, node.Options{Settings: s, Log: zerolog.Nop()})
	next := settings(t)
	next.Name, next.InitialCluster = "next", "next="+next.ListenPeerURLs
	next.ListenClientURLs = first.URLs()[0]
	if _, err := node.Start(t.Context(), node.Options{Settings: next, Log: zerolog.Nop()}); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("without the flag: %v", err)
	}
	next.SocketReusePort = true
	second := startWith(t, node.Options{Settings: next, Log: zerolog.Nop()})
	t.Cleanup(func() { _ = second.Stop(context.Background()) })
	if err := first.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	c, err := conclave.Dial(t.Context(), first.URLs())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if status, err := c.Status(t.Context(), first.URLs()[0]); err != nil || status.Name != "next" {
		t.Errorf("%+v, %v", status, err)
	}
}
