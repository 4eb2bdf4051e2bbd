package node_test

import (
	"context"
	"net/http"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/node"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// docs/monitoring.md names exactly the metrics that a node exports.
func TestMonitoringPageListsAllMetrics(t *testing.T) {
	// Some metrics exist only with a certificate, a quota, a completed call or an open stream.
	s := settings(t)
	s.ListenEtcdURLs, s.TLS.AutoTLS, s.QuotaBackendBytes = "https://127.0.0.1:0", true, 1<<30
	n := startWith(t, node.Options{Settings: s, Log: zerolog.Nop()})
	t.Cleanup(func() { _ = n.Stop(context.Background()) })
	keys := conclavev1connect.NewKVServiceClient(http.DefaultClient, n.URLs()[0])
	if _, err := keys.Get(t.Context(), &conclavev1.GetRequest{Key: "k"}); err != nil {
		t.Fatal(err)
	}
	stream, err := conclavev1connect.NewWatchServiceClient(http.DefaultClient, n.URLs()[0]).
		Watch(t.Context(), &conclavev1.WatchRequest{Span: &conclavev1.Span{Key: "k"}})
	if err != nil || !stream.Receive() {
		t.Fatal("the watch did not start:", err)
	}
	defer stream.Close()

	page, err := os.ReadFile("../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, metrics := get(t, n.URLs()[0]+"/metrics")
	const name = `((?:conclave|etcd|grpc_server)_\w*[a-z])`
	exported := submatches(`(?m)^# TYPE `+name+` `, metrics)
	var listed []string
	for _, cell := range submatches(`(?m)^\| (.*?) \|`, string(page)) { // first columns
		listed = append(listed, submatches("`"+name+"`", cell)...)
	}
	for _, metric := range exported {
		if !slices.Contains(listed, metric) {
			t.Errorf("the page has no row for %s", metric)
		}
	}
	for _, metric := range submatches(`\b`+name+`\b`, string(page)) {
		if !slices.Contains(exported, metric) {
			t.Errorf("the page names %s, which the node does not export", metric)
		}
	}
}

// submatches returns the first group of each match.
func submatches(pattern, text string) []string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}
