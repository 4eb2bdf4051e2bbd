package monitoring

import (
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/launch"
	"github.com/conclavehq/conclave/test/profile"
)

// docs/monitoring.md names exactly the metrics that a node exports.
func TestManualListsAllMetrics(t *testing.T) {
	t.Parallel()
	withDNS := func(int) []string { return []string{"--listen-dns-urls", "udp://" + launch.Addresses(1)[0]} }
	c, ctx := profile.ForTest(t, profile.Config{NodeFlags: withDNS}), t.Context()
	n := c.Nodes[0]
	first := result(conclave.Dial(ctx, []string{n.URL(profile.ClientPort)}, c.DialOptions(profile.Root())...))(t)
	defer first.Close()
	must(t, first.Backup(ctx, io.Discard, nil))
	session := result(first.NewSession(ctx))(t)
	result(session.Election("e").Campaign(ctx, ""))(t)
	result(session.Register(ctx, conclave.Instance{Service: "s", ID: "1", Address: "127.0.0.1:1"}))(t)
	result(first.Schedule("s").Create(ctx, conclave.Schedule{Cron: "@every 1d", Queue: "q"}))(t)
	result(first.Schedule("s").Run(ctx))(t)
	result(first.SetQuota(ctx, "default", conclave.QuotaChange{MaxBytes: new(int64(1 << 30)), MaxWrites: new(int64(10_000))}))(t)
	// Some metrics exist only after a call or with a stream of each API.
	if _, err := etcdClient(t, c, n, profile.EtcdPort).Put(t.Context(), "k", "v"); err != nil {
		t.Fatal(err)
	}
	await(t, c, n, 1, "conclave_queue_jobs")
	await(t, c, n, 1, "etcd_debugging_mvcc_keys_total")
	samples := awaitNativeCalls(t, c, n)
	req := result(http.NewRequest(http.MethodGet, n.URL(profile.ClientPort)+"/metrics", nil))(t)
	req.SetBasicAuth(profile.Root().Name, profile.Root().Password)
	for began := time.Now(); samples.value("conclave_namespace_used_bytes") == 0 && time.Since(began) < launch.Patience; {
		maps.Copy(samples, scrapeWith(t, c, req))
		pause.For(ctx, 50*time.Millisecond) // the size is measured in the background
	}
	var exported []string
	for series := range samples {
		name, _, _ := strings.Cut(series, "{")
		exported = append(exported, histogramParts.ReplaceAllString(name, "_seconds"))
	}
	manual, err := os.ReadFile("../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	const name = `((?:conclave|etcd|grpc_server)_\w*[a-z])`
	var listed []string
	for _, cell := range submatches(`(?m)^\| (.*?) \|`, string(manual)) { // first columns
		listed = append(listed, submatches("`"+name+"`", cell)...)
	}
	for _, metric := range submatches(`(?m)^`+name+`$`, strings.Join(exported, "\n")) {
		if !slices.Contains(listed, metric) {
			t.Errorf("the manual has no row for %s", metric)
		}
	}
	for _, metric := range submatches(`\b`+name+`\b`, string(manual)) {
		if !slices.Contains(exported, metric) {
			t.Errorf("the manual names %s, which the node does not export", metric)
		}
	}
}

var histogramParts = regexp.MustCompile(`_seconds_(bucket|count|sum)$`)

// awaitNativeCalls makes a native call and opens a native stream at a node, and returns a later scrape.
func awaitNativeCalls(t *testing.T, c *profile.Cluster, n *profile.Node) page {
	user, err := c.User(t.Context(), profile.ReadKeys)
	if err != nil {
		t.Fatal(err)
	}
	config, err := c.UserTLS(user)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	t.Cleanup(client.CloseIdleConnections)
	url := n.URL(profile.ClientPort)
	if _, err := conclavev1connect.NewKVServiceClient(client, url).Get(t.Context(), &conclavev1.GetRequest{Key: "k"}); err != nil {
		t.Fatal(err)
	}
	stream, err := conclavev1connect.NewWatchServiceClient(client, url).Watch(t.Context(), &conclavev1.WatchRequest{Span: &conclavev1.Span{Key: "k"}})
	if err != nil || !stream.Receive() {
		t.Fatal("the watch did not start:", err)
	}
	defer stream.Close()
	return await(t, c, n, 1, "conclave_rpc_open_streams")
}

// submatches returns the first group of each match.
func submatches(pattern, text string) []string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}
