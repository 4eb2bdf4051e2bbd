package embed_test

import (
	"io"
	"net/http"
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/embed"
)

func gcSettings() [2]uint64 {
	samples := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	return [2]uint64{samples[0].Value.Uint64(), samples[1].Value.Uint64()}
}

// The limit sizes the node's buffers, and leaves the program's garbage collector alone.
func TestMemoryLimit(t *testing.T) {
	if _, err := embed.Start(t.Context(), embed.Config{Dir: t.TempDir(), MemoryLimit: 256}); err == nil || !strings.Contains(err.Error(), "Config.MemoryLimit") {
		t.Fatalf("a limit of 256 bytes: %v", err)
	}
	before := gcSettings()
	node, err := embed.Start(t.Context(), embed.Config{Dir: t.TempDir(), MemoryLimit: 256 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = node.Stop() }()
	if after := gcSettings(); after != before {
		t.Errorf("the collector's settings changed from %v to %v", before, after)
	}
	response, err := http.Get(node.Endpoints()[0] + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`conclave_memory_limit_bytes{source="--memory-limit"} 2.68435456e+08`,
		`conclave_memory_budget_bytes{part="tables"} 6.7108864e+07`,
		`conclave_no_memory{member="default"} 0`, "conclave_memory_state_bytes ",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
