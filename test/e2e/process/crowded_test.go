package process

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// While a node has too many connections, a command says so, and that nothing
// happened. Its probes still succeed, so that no supervisor ends it.
func TestCrowdedNode(t *testing.T) {
	testtier.Timed(t)
	n := limited(t)
	silent := connect(t, strings.TrimPrefix(n.ClientURL, "http://"), fewDescriptors)
	for want, args := range map[string][]string{
		`put "k": the request had no effect, because this node has too many connections`: {"put", "k", "v"},
		"too many connections; try again later":                                          {"endpoint", "status"},
	} {
		args = append(args, "--endpoints", n.ClientURL, "--timeout", "500ms")
		if e := run(t, args...); e.code != noReach || !strings.Contains(e.stderr, want) || strings.Count(e.stderr, "\n") != 1 {
			t.Errorf("%q: %d, %q, want %q", args, e.code, e.stderr, want)
		}
	}
	if e := run(t, "endpoint", "health", "--endpoints", n.ClientURL); e.code != 0 {
		t.Errorf("the health check ends with %d, %q", e.code, e.stderr)
	}
	for _, conn := range silent {
		_ = conn.Close()
	}
	if e := run(t, "status", "--endpoints", n.ClientURL); !strings.Contains(e.stdout, "members that have rejected clients") {
		t.Errorf("status has no finding: %q, %q", e.stdout, e.stderr)
	}
}
