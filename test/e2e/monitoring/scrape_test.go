// Package monitoring checks the metrics of a cluster in the production profile. It has only tests.
package monitoring

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// page is the samples of one scrape, by name and labels as they are printed.
type page map[string]float64

// scrape reads a node's metrics without a login.
func scrape(t *testing.T, c *profile.Cluster, n *profile.Node) page {
	t.Helper()
	return scrapeWith(t, c, metricsRequest(t, n))
}

func metricsRequest(t *testing.T, n *profile.Node) *http.Request {
	return testkit.Value(http.NewRequest(http.MethodGet, n.URL(profile.ClientPort)+"/metrics", nil))(t)
}

func scrapeWith(t *testing.T, c *profile.Cluster, req *http.Request) page {
	t.Helper()
	return parse(t, fetch(t, c, req))
}

func fetch(t *testing.T, c *profile.Cluster, req *http.Request) string {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLS()}, Timeout: launch.Patience}
	defer client.CloseIdleConnections()
	res, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("%s, %v: %s", res.Status, err, body)
	}
	return string(body)
}

func parse(t *testing.T, body string) page {
	t.Helper()
	samples := make(page)
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		i := strings.LastIndexByte(line, ' ')
		samples[line[:i]] = testkit.Value(strconv.ParseFloat(strings.TrimSpace(line[i:]), 64))(t)
	}
	return samples
}

// sum adds the samples of a metric that have all the labels, such as `To="1f"`. It also counts them.
func (p page) sum(metric string, labels ...string) (sum float64, series int) {
	for key, value := range p {
		name, rest, _ := strings.Cut(key, "{")
		if name == metric && !slices.ContainsFunc(labels, func(label string) bool { return !strings.Contains(rest, label) }) {
			sum, series = sum+value, series+1
		}
	}
	return sum, series
}

// value is sum without the count.
func (p page) value(metric string, labels ...string) float64 {
	sum, _ := p.sum(metric, labels...)
	return sum
}

// await scrapes a node until a metric has reached a value, and returns that scrape.
func await(t *testing.T, c *profile.Cluster, n *profile.Node, least float64, metric string, labels ...string) page {
	t.Helper()
	var p page
	if !testkit.Poll(launch.Patience, func() bool { p = scrape(t, c, n); return p.value(metric, labels...) >= least }) {
		t.Fatalf("%s: %s%v is %v, want at least %v", n.Name, metric, labels, p.value(metric, labels...), least)
	}
	return p
}
