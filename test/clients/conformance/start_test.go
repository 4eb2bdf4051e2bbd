package conformance

import (
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// The README's program runs as it stands. Only the node's port is not the default.
func TestReadmeProgram(t *testing.T) {
	testtier.Slow(t)
	blocks := blocksOf(t, manual.Version{Root: checkout}, "readme", "README.md", "go")
	if len(blocks) != 1 {
		t.Fatalf("the README has %d blocks of Go, and the test runs one", len(blocks))
	}
	program := installation{dir: t.TempDir()}
	program.write(t, "main.go", blocks[0].text)
	testkit.Must(t, run(launch.Go(checkout, "build", "-o", program.dir, filepath.Join(program.dir, "main.go"))))
	program.command = func(string) []string { return []string{filepath.Join(program.dir, "main")} }
	c := openCluster(t)
	namespace := newNamespace(t, c)
	blocks[0].run(t, program.inNamespace(c, namespace, "readme"))
	if kv, err := c.dial(t, namespace).Get(t.Context(), "invoice/42/state"); err != nil || kv.String() != "sent" {
		t.Errorf("the key is %v: %v", kv, err)
	}
}
