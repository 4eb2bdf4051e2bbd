package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const alertsFile = "../../../deploy/monitoring/alerts.yaml"

// monitorTasks are the permissions that docs/monitoring.md names for a scraper.
var monitorTasks = []profile.Task{profile.ReadMutexes, profile.ReadElections, profile.ReadQueues, profile.ReadServices, profile.ReadLeases}

// prometheus is a server that scrapes a cluster and evaluates the alert rules.
type prometheus struct {
	t   *testing.T
	url string
}

// hastened returns the alert rules with their durations shortened, so that a test need not wait for
// them: a minute in a threshold becomes a tenth of a second, and a pending period becomes three seconds.
func hastened(t *testing.T) string {
	rules := strings.ReplaceAll(readFile(t, alertsFile), "* 60", "* 0.1")
	return regexp.MustCompile(`for: \w+`).ReplaceAllString(rules, "for: 3s")
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Must(t, err)
	return string(data)
}

// startPrometheus returns once the server has scraped all nodes, as a user with monitorTasks.
func startPrometheus(t *testing.T, c *profile.Cluster) *prometheus {
	program, err := exec.LookPath("prometheus")
	if err != nil && os.Getenv("CI") == "" {
		t.Skip("needs prometheus, such as Debian's")
	}
	testkit.Must(t, err)
	user, err := c.User(t.Context(), monitorTasks...)
	testkit.Must(t, err)
	dir, address := t.TempDir(), launch.Addresses(1)[0]
	ca, cert, key := c.ClientFiles()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "alerts.yaml"), []byte(hastened(t)), 0o600))
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "prometheus.yaml"), fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: conclave
    scheme: https
    tls_config: {ca_file: %q, cert_file: %q, key_file: %q}
    basic_auth: {username: %q, password: %q}
    static_configs: [{targets: [%s]}]
`, ca, cert, key, user.Name, user.Password, strings.ReplaceAll(strings.Join(c.Endpoints(profile.ClientPort), ", "), "https://", "")), 0o600))
	process, err := launch.Start(exec.Command(program, "--config.file", filepath.Join(dir, "prometheus.yaml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address))
	testkit.Must(t, err)
	t.Cleanup(func() {
		if process.Kill(); t.Failed() {
			t.Logf("prometheus:\n%s", process.Tail())
		}
	})
	p := &prometheus{t: t, url: "http://" + address}
	p.await(fmt.Sprint(`count(count_over_time(conclave_sample_age_seconds[1m]) > 1) == `, len(c.Nodes)))
	return p
}

// query returns the labels of each series in the result of a query.
func (p *prometheus) query(expr string) (series []map[string]string, err error) {
	client := http.Client{Timeout: launch.Patience}
	res, err := client.PostForm(p.url+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	var body struct {
		Error string
		Data  struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := json.NewDecoder(res.Body).Decode(&body); err != nil || body.Error != "" {
		return nil, fmt.Errorf("%s: %s (%v)", res.Status, body.Error, err)
	}
	for _, result := range body.Data.Result {
		series = append(series, result.Metric)
	}
	return series, nil
}

// await waits until a query returns data.
func (p *prometheus) await(expr string) {
	p.t.Helper()
	var last error
	if !testkit.Poll(launch.Patience, func() bool {
		series, err := p.query(expr)
		last = err
		return len(series) > 0
	}) {
		alerts, _ := p.query("ALERTS")
		p.t.Fatalf("%s returns no data (%v); the alerts are %v", expr, last, alerts)
	}
}

// fires waits until an alert with some labels fires.
func (p *prometheus) fires(alert string, labels ...string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`ALERTS{alertstate="firing", alertname=%q, %s}`, alert, strings.Join(labels, ", ")))
}

// wantNoAlerts checks that no alert has fired, for longer than a pending period from now.
func (p *prometheus) wantNoAlerts() {
	p.t.Helper()
	p.await(fmt.Sprint("min(timestamp(up)) > ", time.Now().Unix()+5))
	if alerts, err := p.query(`last_over_time(ALERTS{alertstate="firing"}[1h])`); len(alerts) > 0 || err != nil {
		p.t.Fatalf("a healthy cluster has the alerts %v (%v)", alerts, err)
	}
}
