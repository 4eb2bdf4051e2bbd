package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Each namespace with a large value has its own files. Together they exceed the descriptor limit.
func TestManyFilesWithFewDescriptors(t *testing.T) {
	urls, dir, value := launch.URLs(2), t.TempDir(), strings.Repeat("x", 520<<10)
	for _, writing := range []bool{true, false} {
		p, err := launch.Start(exec.Command("sh", "-c", `ulimit -n 200 && exec "$@"`, "sh", launch.Conclave.Path(t), "server",
			"--name", "n1", "--data-dir", dir, "--log-format", "json", "--listen-etcd-urls", "",
			"--listen-client-urls", urls[0], "--listen-peer-urls", urls[1], "--initial-cluster", "n1="+urls[1]))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		err = p.WaitReady()
		for i := 0; err == nil && i < 130; i++ {
			err = useNamespace(t.Context(), urls[0], fmt.Sprint("t", i), value, writing)
		}
		if code, ended := p.End(os.Interrupt); err != nil || ended != nil || code != 0 {
			t.Fatalf("exit code %d: %v\n%s", code, errors.Join(err, ended), p.Tail())
		}
	}
}

// useNamespace reads a value, after it has created it if writing is set.
func useNamespace(ctx context.Context, url, name, value string, writing bool) error {
	ctx, cancel := context.WithTimeout(ctx, launch.Patience)
	defer cancel()
	c, err := conclave.Dial(ctx, []string{url}, conclave.WithNamespace(name))
	if err != nil {
		return err
	}
	defer c.Close()
	if writing {
		if _, err = c.CreateNamespace(ctx, name); err == nil {
			_, err = c.Put(ctx, "k", value)
		}
	}
	if kv, failed := c.Get(ctx, "k"); err != nil || kv.String() != value {
		return fmt.Errorf("%s has another value: %w", name, errors.Join(err, failed))
	}
	return nil
}
