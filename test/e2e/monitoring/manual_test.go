package monitoring

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

var update = flag.Bool("update", false, "write docs/metrics.md instead of checking it")

// TestAlertsSayWhatToDo checks that each alert has a description, and that its link into the manual works.
func TestAlertsSayWhatToDo(t *testing.T) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations map[string]string
			}
		}
	}
	testkit.Must(t, yaml.Unmarshal([]byte(readFile(t, alertsFile)), &file))
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if rule.Annotations["description"] == "" {
				t.Errorf("%s has no description", rule.Alert)
			}
			page, anchor, _ := strings.Cut(rule.Annotations["manual"], "#")
			if page == "" {
				continue
			}
			headings := submatches(`(?m)^#+ (.*)`, readFile(t, "../../../"+page))
			named := func(heading string) bool { return strings.ReplaceAll(strings.ToLower(heading), " ", "-") == anchor }
			if anchor != "" && !slices.ContainsFunc(headings, named) {
				t.Errorf("%s: %s has no heading for #%s", rule.Alert, page, anchor)
			}
		}
	}
}

// TestMetricReference checks that docs/metrics.md has exactly the metrics that a node exports.
func TestMetricReference(t *testing.T) {
	t.Parallel()
	withDNS := func(int) []string { return []string{"--listen-dns-urls", "udp://" + launch.Addresses(1)[0]} }
	c, ctx := profile.ForTest(t, profile.Config{NodeFlags: withDNS, Flags: []string{"--auth-issuers", oidctest.Start(t).Setting()}}), t.Context()
	n := c.Nodes[0]
	first := testkit.Value(conclave.Dial(ctx, []string{n.URL(profile.ClientPort)}, c.DialOptions(profile.Root())...))(t)
	defer first.Close()
	testkit.Must(t, first.Backup(ctx, io.Discard, nil))
	reportOutbox(t, first, "o")
	session := testkit.Value(first.NewSession(ctx))(t)
	testkit.Value(session.Election("e").Campaign(ctx, ""))(t)
	joinGroup(t, session, "g")
	testkit.Value(session.Register(ctx, conclave.Instance{Service: "s", ID: "1", Address: "127.0.0.1:1"}))(t)
	testkit.Value(first.Schedule("s").Create(ctx, conclave.Schedule{Cron: "@every 1d", Queue: "q"}))(t)
	testkit.Value(first.Schedule("s").Run(ctx))(t)
	testkit.Value(first.SetQuota(ctx, "default", conclave.QuotaChange{MaxBytes: new(int64(1 << 30)), MaxWrites: new(int64(10_000))}))(t)
	// Some metrics exist only after a call or with a stream of each API.
	if _, err := etcdClient(t, c, n, profile.EtcdPort).Put(t.Context(), "k", "v"); err != nil {
		t.Fatal(err)
	}
	await(t, c, n, 1, "conclave_queue_jobs")
	awaitGroup(t, c, n)
	await(t, c, n, 1, "etcd_debugging_mvcc_keys_total")
	text := awaitNativeCalls(t, c, n)
	learner := addLearner(t, c)
	text += regexp.MustCompile(`(?m)^(# \w+ conclave_learner_.*\n)+`).FindString(fetch(t, c, metricsRequest(t, learner)))
	req := metricsRequest(t, n)
	req.SetBasicAuth(profile.Root().Name, profile.Root().Password)
	for began := time.Now(); !strings.Contains(text, "conclave_namespace_used_bytes") && time.Since(began) < launch.Patience; {
		text += fetch(t, c, req)
		pause.For(ctx, 50*time.Millisecond) // the size is measured in the background
	}
	manual.Generated(t, *update, "metrics.md", "Metrics", "go test ./test/e2e/monitoring -run TestMetricReference -update", "a node's metrics",
		"[Monitoring](monitoring.md#metrics) explains how to scrape and aggregate these.\n"+metricTable(t, text))
	for _, metric := range submatches(`\b(`+ownMetric+`)\b`, readFile(t, "../../../docs/monitoring.md")) {
		if !strings.Contains(text, "# HELP "+metric+" ") {
			t.Errorf("the manual names %s, which the node does not export", metric)
		}
	}
}

const ownMetric = `(?:conclave|etcd|grpc_server)_\w*[a-z]`

var (
	description    = regexp.MustCompile(`(?m)^# HELP (` + ownMetric + `) (.*)\n# TYPE \S+ (\w+)$`)
	histogramParts = regexp.MustCompile(`_seconds_(bucket|count|sum)$`)
)

// metricTable describes Conclave's own metrics in the text of some scrapes, and lists the names of etcd's.
func metricTable(t *testing.T, text string) string {
	labels := make(map[string][]string)
	for series := range parse(t, text) {
		name, rest, _ := strings.Cut(series, "{")
		name = histogramParts.ReplaceAllString(name, "_seconds")
		for _, label := range submatches(`(\w+)="`, rest) {
			if label != "le" {
				labels[name] = append(labels[name], "`"+label+"`")
			}
		}
	}
	var rows, etcds []string
	for _, m := range description.FindAllStringSubmatch(text, -1) {
		if !strings.HasPrefix(m[1], "conclave_") {
			etcds = append(etcds, "`"+m[1]+"`")
			continue
		}
		if want := typeByName(m[1]); m[3] != want {
			t.Errorf("%s is a %s, but the page says that such a name is a %s", m[1], m[3], want)
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |\n", m[1], strings.Join(sortedSet(labels[m[1]]), ", "), m[2]))
	}
	return "The table has counters, which end with `_total`, histograms, which end with `_duration_seconds`, and gauges.\n\n" +
		"| Metric | Labels | Meaning |\n|---|---|---|\n" + strings.Join(sortedSet(rows), "") +
		"\nThese have the names of etcd's metrics. `/metrics` has the help text of each.\n\n" + strings.Join(sortedSet(etcds), ",\n")
}

func typeByName(metric string) string {
	switch {
	case strings.HasSuffix(metric, "_total"):
		return "counter"
	case strings.HasSuffix(metric, "_duration_seconds"):
		return "histogram"
	}
	return "gauge"
}

func sortedSet(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

// awaitNativeCalls makes a native call and opens a native stream at a node, and returns a later scrape.
func awaitNativeCalls(t *testing.T, c *profile.Cluster, n *profile.Node) string {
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
	await(t, c, n, 1, "conclave_rpc_open_streams")
	return fetch(t, c, metricsRequest(t, n))
}

// submatches returns the first group of each match.
func submatches(pattern, text string) []string {
	var found []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}
