package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	files "github.com/conclavehq/conclave/test/faults/disk/damage"
)

// Each tool names a replica that differs, until it is rebuilt. Promise S7
func TestDivergedReplicaIsReported(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	good, odd := c.nodes[0], c.nodes[2]
	padding := make([]byte, 4000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(padding)
	values := map[string]string{"k/price": "PRICE=100" + string(padding)}
	if _, err := c.client.Put(testkit.Within(t, patience), "k/price", values["k/price"]); err != nil {
		t.Fatal(err)
	}
	c.checkHashes()
	odd.stop()
	err, history := files.Forge(odd.Dir, "PRICE=100", "PRICE=900"), filepath.Join(odd.Dir, "damaged")
	for i := range int64(3) { // earlier rebuilds prevent another
		err = errors.Join(err, os.MkdirAll(filepath.Join(history, fmt.Sprint("2-", time.Now().UnixMilli()-1000*i)), 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	odd.start()
	odd.waitReady()
	shows := func(want string, output func() any) {
		t.Helper()
		testkit.Eventually(t, patience, func(context.Context) error {
			if got := fmt.Sprint(output()); !strings.Contains(got, want) {
				return fmt.Errorf("want %q in %s", want, got)
			}
			return nil
		})
	}
	alarms := func() any {
		_, body := post(t, good.ClientURL+"/v3/maintenance/alarm", "{}")
		return strings.Contains(body, "CORRUPT")
	}
	shows("(n3 in shard 2)", func() any { return runWith(t, good, "", "endpoint", "hash") })
	shows("conclave member replace n3", func() any { return runWith(t, good, "", "status") })
	shows("true", alarms)
	shows("503", func() any {
		response, err := http.Get(odd.ClientURL + "/readyz/data_corruption")
		if err != nil {
			return nil
		}
		defer response.Body.Close()
		return response.StatusCode
	})
	shows("PRICE=100", func() any { return runWith(t, odd, "", "get", "k/price") })
	if err := os.RemoveAll(history); err != nil {
		t.Fatal(err)
	}
	shows("false", alarms)
	c.checkHashes()
}

// The scrub finds damage that requires a restart, and no supervisor is needed. Promise S7
func TestRestartToRebuild(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, setting{"corrupt-check-time", "1s"}, setting{"wal-dir", t.TempDir()})
	values, n := fill(t, c), c.nodes[1]
	for i, pattern := range []string{"sm/1-*/CURRENT", "raft/*/*/logdb-0/*.sst"} {
		damage(t, filepath.Join(n.Dir, pattern), flipMiddle.do)
		testkit.Eventually(t, 2*patience, func(context.Context) error {
			if strings.Count(n.Output(), "ready to serve") < i+2 {
				return fmt.Errorf("no restart after damage to %s:\n%s", pattern, n.Tail())
			}
			return nil
		})
		c.checkHashes()
	}
	if !answersAsBefore(t, n, values) {
		t.Errorf("the node has ended:\n%s", n.Tail())
	}
}

// systemd does not restart a node that exits with 2, the status of invalid settings.
func TestCrashEndsBySignal(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1).nodes[0]
	limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", n.PID()))
	if !strings.Contains(strings.Join(strings.Fields(string(limits)), " "), "core file size 0 0") {
		t.Errorf("core files are enabled: %v\n%s", err, limits)
	}
	n.signal(syscall.SIGABRT)
	if code := n.waitExit(); code != -1 && code != 128+int(syscall.SIGABRT) {
		t.Errorf("the exit status is %d", code)
	}
}
