package process

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// Both runbooks bring back a queue that fits the free memory only once, and leave the rest to others.
func TestUndoOfALargePurge(t *testing.T) {
	t.Parallel()
	const jobs = 1200
	n, temporary := startCluster(t, 1, setting{"memory-limit", "128MiB"}).nodes[0], startCluster(t, 1).nodes[0]
	ctx, queue, file := testkit.Within(t, 6*patience), strings.Repeat("q", 250), filepath.Join(t.TempDir(), "backup")
	n.on(t, "namespace", "create", "billing").ok(t)
	billing := testkit.Value(conclave.Dial(ctx, []string{n.ClientURL}, conclave.WithNamespace("billing")))(t)
	defer billing.Close()
	others := dial(t, n.ClientURL)
	lease := testkit.Value(others.GrantLease(ctx, conclave.WithTTL(time.Hour)))(t)
	for step := range 33 { // leased keys take 13 of the 18 MiB for state, so that few jobs suffice
		txn := others.Txn()
		for i := range 100 {
			txn.Then(conclave.OpPut(fmt.Sprintf("%04000d", 100*step+i), "", conclave.WithLease(lease)))
		}
		testkit.Value(txn.Commit(ctx))(t)
	}
	for first := 0; first < jobs; first += 100 {
		txn := billing.Txn()
		for i := range 100 {
			txn.Then(conclave.OpEnqueue(queue, nil, conclave.WithLane(fmt.Sprintf("%0250d", first+i))))
		}
		testkit.Value(txn.Commit(ctx))(t)
	}
	n.on(t, "snapshot", "save", "--all", file).ok(t)

	local := strings.NewReplacer("emails", queue, "backup.conclave", file, "14:05:30", time.Now().Format(time.RFC3339Nano), "http://127.0.0.1:7400", temporary.ClientURL)
	for _, heading := range []string{"A purged queue", "A purged queue in a large namespace"} {
		n.on(t, "queue", "purge", "-n", "billing", queue).ok(t)
		for line := range strings.Lines(local.Replace(manual.Blocks(t, "undo.md", heading, 1)[0])) {
			args := strings.Fields(line)[1:]
			if args[len(args)-1] == "--move" {
				n.on(t, args[:len(args)-1]...).refused(t, "nothing was copied")
			}
			if slices.Contains(args, "--endpoints") {
				run(t, args...).ok(t)
			} else {
				n.on(t, args...).ok(t)
			}
		}
		if ready := testkit.Value(billing.Queue(queue).Stats(ctx))(t).Ready; ready != jobs {
			t.Errorf("%s: %d of %d jobs are back", heading, ready, jobs)
		}
		n.on(t, "lock", "checkout", "--wait", "0", "--", "true").ok(t)
	}
	if strings.Contains(n.Output(), "is at its memory limit") {
		t.Errorf("the node reached its limit:\n%s", n.Tail())
	}
}

// Promise S6: a schedule waits at a limit, and continues after it.
func TestScheduleWaitsAtALimit(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1).nodes[0]
	n.on(t, "schedule", "create", "s", "--cron", "@every 1s", "--queue", "q", "body").ok(t)
	for _, maxSize := range []string{"1", "0"} {
		n.on(t, "namespace", "set", "default", "--max-size", maxSize).ok(t)
		testkit.Eventually(t, patience, func(context.Context) error {
			if out := n.on(t, "schedule", "show", "s").ok(t); strings.Contains(out, "the next job waits") != (maxSize == "1") {
				return fmt.Errorf("with --max-size %s: %s", maxSize, out)
			}
			return nil
		})
	}
}
