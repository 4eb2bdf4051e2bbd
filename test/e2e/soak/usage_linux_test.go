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

	"github.com/conclavehq/conclave/test/rig/profile"
)

// usage has a reading of each resource.
type usage [len(resources)]float64

// resources are what must stay flat.
var resources = [...]string{"MiB of memory", "MiB on disk", "goroutines", "descriptors"}

// growth is how much the cluster's mean use in the last third of a run may exceed that in the middle
// third. The nodes are added up because clients and leaders move between them.
const growth = 1.05

func (u usage) String() string {
	var parts []string
	for i, name := range resources {
		parts = append(parts, fmt.Sprintf("%.0f %s", u[i], name))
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

// mean returns the mean use of all nodes together in a third of the run, counted from 0.
func mean(nodes [][]usage, third int) (sum usage) {
	for _, readings := range nodes {
		part := readings[third*len(readings)/3 : (third+1)*len(readings)/3]
		for _, u := range part {
			for i := range u {
				sum[i] += u[i] / float64(len(part))
			}
		}
	}
	return sum
}

// grown returns the resources that are not flat.
func grown(nodes [][]usage) (names []string) {
	middle, end := mean(nodes, 1), mean(nodes, 2)
	for i, name := range resources {
		if end[i] > middle[i]*growth {
			names = append(names, name)
		}
	}
	return names
}

func (s *soak) checkUsage(nodes [][]usage) {
	for i, n := range s.Nodes {
		most := peak(nodes[i])
		if s.t.Logf("%s, peaks: %v", n.Name, most); most[0] == 0 || most[0] > profile.MemoryLimit>>20 {
			s.t.Errorf("%s used %.0f MiB of memory; the limit is %d", n.Name, most[0], profile.MemoryLimit>>20)
		}
	}
	s.t.Logf("all nodes, means of each third: %v, %v, %v", mean(nodes, 0), mean(nodes, 1), mean(nodes, 2))
	if names := grown(nodes); *duration >= trendsFrom && len(names) > 0 {
		s.t.Errorf("these keep growing: %s", strings.Join(names, ", "))
	}
}

// A leak on one node is found. A sawtooth and clients that move to another node are no leak.
func TestGrown(t *testing.T) {
	var sawtooth, left, joined, leak []usage
	for i := range 90 {
		moved := float64(200 * (i / 70))
		sawtooth = append(sawtooth, usage{130, float64(100 + 50*(i%10)), 500, 60})
		left, joined = append(left, usage{130, 100, 700 - moved, 60}), append(joined, usage{130, 100, 400 + moved, 60})
		leak = append(leak, usage{float64(100 + i), 100, 500, 60})
	}
	flat, leaking := grown([][]usage{sawtooth, left, joined}), grown([][]usage{leak, left, joined})
	if len(flat) != 0 || fmt.Sprint(leaking) != "[MiB of memory]" {
		t.Errorf("a flat run grows in %v, and a leak in %v", flat, leaking)
	}
}

func (s *soak) usageOf(n *profile.Node) usage {
	memory, err := n.AnonymousBytes()
	if err != nil {
		s.t.Fatal(err)
	}
	gauges := s.gauges(n, "go_goroutines", "process_open_fds")
	return usage{float64(memory >> 20), float64(diskBytes(n.Dir) >> 20), gauges[0], gauges[1]}
}

// gauges returns the values of metrics without labels.
func (s *soak) gauges(n *profile.Node, names ...string) []float64 {
	metrics, values := s.scrape(n), make([]float64, len(names))
	for i, name := range names {
		_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
		if _, err := fmt.Sscan(rest, &values[i]); err != nil {
			s.t.Fatalf("%s of %s: %v", name, n.Name, err)
		}
	}
	return values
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
