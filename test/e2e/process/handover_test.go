package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// A command under a lock has ended before another one can start under it, even if it
// ignores SIGTERM and its conclave cannot reach the service.
//
// Promise T5.
func TestCommandEndsBeforeTheNextOneStarts(t *testing.T) {
	t.Parallel()
	testtier.Timed(t)
	three := startCluster(t, 3)
	cut := three.follower(dataShard)
	pid := filepath.Join(t.TempDir(), "pid")
	ctx := testkit.Within(t, patience)
	holder := exec.CommandContext(ctx, launch.Conclave.Path(t), "--endpoints", cut.ClientURL,
		"lock", "handed-over", "--ttl", "5s", "--", "sh", "-c", `trap '' TERM; echo $$ > "$0.new" && mv "$0.new" "$0"; while :; do sleep 0.05; done`, pid)
	holder.Env = launch.Environment()
	type result struct {
		ended
		err error
	}
	first := make(chan result, 1)
	go func() {
		e, err := finish(ctx, holder)
		first <- result{e, err}
	}()
	testkit.Eventually(t, patience, func(context.Context) error {
		_, err := os.Stat(pid)
		return err
	})

	cut.pause()
	defer cut.resume()
	other := three.leader(dataShard)
	said := other.on(t, "lock", "handed-over", "--", "sh", "-c", `kill -0 $(cat "$0") && echo both || echo alone`, pid).ok(t)
	if strings.TrimSpace(said) != "alone" {
		t.Error("two commands ran under the lock")
	}
	if r := <-first; r.err != nil || r.code != 4 {
		t.Errorf("the first one ended with %d, want 4: %v %s", r.code, r.err, r.stderr)
	}
}
