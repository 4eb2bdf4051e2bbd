package soak

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/test/profile"
)

// usage has a reading of each resource.
type usage [len(resources)]float64

// resources are what must stay flat. slack is the growth that is noise even from a small value.
var resources = [...]struct {
	name  string
	slack float64
}{{"MiB of memory", 0}, {"MiB on disk", 64}, {"goroutines", 50}, {"descriptors", 20}}

// growth is how much the peak of the last third of a run may exceed that of the middle third.
const growth = 1.1

func (u usage) String() string {
	var parts []string
	for i, r := range resources {
		parts = append(parts, fmt.Sprintf("%.0f %s", u[i], r.name))
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

func peak(readings []usage) (most usage) {
	for _, u := range readings {
		for i := range u {
			most[i] = max(most[i], u[i])
		}
	}
	return most
}

func last(nodes [][]usage) (latest []usage) {
	for _, readings := range nodes {
		latest = append(latest, readings[len(readings)-1])
	}
	return latest
}

// grown returns the resources that are not flat.
func grown(readings []usage) (names []string) {
	third := len(readings) / 3
	middle, end := peak(readings[third:2*third]), peak(readings[2*third:])
	for i, r := range resources {
		if end[i] > max(middle[i]*growth, middle[i]+r.slack) {
			names = append(names, r.name)
		}
	}
	return names
}

func checkUsage(t *testing.T, node string, readings []usage, trends bool) {
	third := len(readings) / 3
	t.Logf("%s, peaks of each third: %v, %v, %v", node, peak(readings[:third]), peak(readings[third:2*third]), peak(readings[2*third:]))
	if memory := peak(readings)[0]; memory == 0 || memory > profile.MemoryLimit>>20 {
		t.Errorf("%s used %.0f MiB of memory; the limit is %d", node, memory, profile.MemoryLimit>>20)
	}
	if names := grown(readings); trends && len(names) > 0 {
		t.Errorf("%s uses ever more %s", node, strings.Join(names, " and "))
	}
}

func TestGrown(t *testing.T) {
	var sawtooth, leak []usage
	for i := range 90 {
		sawtooth = append(sawtooth, usage{200, float64(100 + 50*(i%10)), 500, 60})
		leak = append(leak, usage{200, 100, float64(500 + 3*i), 60})
	}
	if flat, leaking := grown(sawtooth), grown(leak); len(flat) != 0 || fmt.Sprint(leaking) != "[goroutines]" {
		t.Errorf("a sawtooth grows in %v, and a leak in %v", flat, leaking)
	}
}

func (s *soak) usageOf(n *profile.Node) usage {
	memory, err := n.AnonymousBytes()
	if err != nil {
		s.t.Fatal(err)
	}
	metrics := s.scrape(n)
	gauge := func(name string) (value float64) {
		_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
		if _, err := fmt.Sscan(rest, &value); err != nil {
			s.t.Fatalf("%s of %s: %v", name, n.Name, err)
		}
		return value
	}
	return usage{float64(memory >> 20), float64(diskBytes(n.Dir) >> 20), gauge("go_goroutines"), gauge("process_open_fds")}
}

func (s *soak) scrape(n *profile.Node) string {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: s.TLS(), DisableKeepAlives: true}, Timeout: outage}
	response, err := client.Get(n.URL(profile.ClientPort) + "/metrics")
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(body)
}

// diskBytes returns the space allocated below a directory. It skips files that are removed meanwhile.
func diskBytes(dir string) (sum int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			sum += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return sum
}
