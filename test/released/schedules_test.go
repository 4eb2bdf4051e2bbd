package released

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// bothDaysRelease requires both day fields of a cron expression to match.
const bothDaysRelease = "f6274449"

// friday13 is the expression "on the 13th, on Fridays", at an hour that is far from now.
type friday13 struct{ first time.Time }

func newFriday13() friday13 {
	return friday13{time.Now().UTC().Add(12 * time.Hour).Truncate(time.Hour)}
}

func (f friday13) String() string { return fmt.Sprintf("0 %d 13 * 5", f.first.Hour()) }

// times returns the first n times by the crontab meaning, or by the former one.
func (f friday13) times(n int, crontab bool) (times []time.Time) {
	for at := f.first; len(times) < n; at = at.AddDate(0, 0, 1) {
		if date, weekday := at.Day() == 13, at.Weekday() == time.Friday; date && weekday || crontab && (date || weekday) {
			times = append(times, at)
		}
	}
	return times
}

// store creates two schedules whose meaning changes, one of them paused, and one whose meaning does not.
func (f friday13) store(c *cluster, cli string) {
	c.Helper()
	c.must(cli, "schedule", "create", "report", "--cron", f.String(), "--missed", "all", "--queue", "reports", "x")
	c.must(cli, "schedule", "create", "paused", "--cron", f.String(), "--queue", "paused", "x")
	c.must(cli, "schedule", "pause", "paused")
	c.must(cli, "schedule", "create", "same", "--cron", "0 0 */2 1 5", "--queue", "same", "x")
}

func (c *cluster) expectNext(cli string, want []time.Time, flags ...string) {
	c.Helper()
	var shown struct{ Next []time.Time }
	if err := json.Unmarshal([]byte(c.must(cli, append([]string{"schedule", "show", "report", "-w", "json"}, flags...)...)), &shown); err != nil {
		c.Fatal(err)
	}
	if !slices.EqualFunc(shown.Next, want, time.Time.Equal) {
		c.Fatalf("the next times are %v, want %v", shown.Next, want)
	}
}

// warnings returns the schedules of whose changed meaning the running nodes have warned.
func (c *cluster) warnings() (names []string) {
	for _, node := range c.nodes {
		for line := range strings.Lines(node.Output()) {
			var entry struct{ Level, Schedule, Change string }
			if json.Unmarshal([]byte(line), &entry) == nil && entry.Level == "warn" && entry.Change != "" {
				names = append(names, entry.Schedule)
			}
		}
	}
	slices.Sort(names)
	return names
}

func (c *cluster) awaitWarnings(want ...string) {
	c.Helper()
	testkit.Until(c, launch.Patience, "the warnings", func() bool { return len(c.warnings()) >= len(want) })
	if got := c.warnings(); !slices.Equal(got, want) {
		c.Fatalf("got warnings for %v, want %v", got, want)
	}
}

// A stored schedule fires at its crontab times from the upgrade on, and at no earlier one.
//
// Promise U1. Guarantee P9.
func TestStoredScheduleFiresByCrontab(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now, f := launch.Release(t, bothDaysRelease), launch.Conclave.Path(t), newFriday13()
	c := startCluster(t, 1, old)
	f.store(c, old)
	c.expectNext(old, f.times(10, false))
	c.nodes[0].Kill()
	c.start(0, now)
	c.expectNext(now, f.times(10, true))
	c.awaitWarnings("paused", "report")
	c.must(now, "put", "after", "the conversion")
	c.nodes[0].Kill()

	// An embedded node on the same data lets weeks pass.
	clock := new(embed.Clock)
	node, err := embed.Start(t.Context(), embed.Config{
		Name: nodeName(0), Dir: c.nodes[0].Dir, ClientURL: c.urls[0], PeerURL: c.nodes[0].PeerURL, Clock: clock,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Kill()
	want := f.times(6, true)
	if err := clock.Elapse(t.Context(), time.Until(want[5])+time.Hour); err != nil {
		t.Fatal(err)
	}
	client, err := conclave.Dial(t.Context(), node.Endpoints())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var got []time.Time
	for job, err := range client.Queue("reports").Peek(t.Context(), conclave.JobReady) {
		if err != nil {
			t.Fatal(err)
		}
		due, err := strconv.ParseInt(job.Headers["due-ms"], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, time.UnixMilli(due))
	}
	if !slices.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("got jobs for %v, want %v", got, want)
	}
	if s, err := client.Schedule("paused").Info(t.Context()); err != nil || !s.Paused || s.Jobs != 0 {
		t.Errorf("the paused schedule: %+v, %v", s, err)
	}
}

// A cluster logs the warning for a schedule once.
//
// Promises U1, S4. Guarantee P9.
func TestSchedulesAreConvertedOnce(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now, f := launch.Release(t, bothDaysRelease), launch.Conclave.Path(t), newFriday13()
	c := startCluster(t, 3, old)
	f.store(c, old)
	c.restartAll(now)
	c.awaitWarnings("paused", "report")
	c.expectNext(now, f.times(10, true))
	client := c.client(0)
	client.ok("ClusterService/MoveLeader", `"to":%q`, nodeName(0))

	// The next leader warns only of what a backup brings.
	client.ok("ClusterService/MoveLeader", `"to":%q`, nodeName(1))
	source, backup := startCluster(t, 1, old), filepath.Join(t.TempDir(), "backup")
	source.must(old, "schedule", "create", "restored", "--cron", f.String(), "--queue", "q", "x")
	source.must(old, "snapshot", "save", backup)
	c.must(now, "namespace", "create", "restored")
	c.must(now, "snapshot", "restore", backup, "-n", "restored")
	c.awaitWarnings("paused", "report", "restored")
	client.compareHashes("after the conversion")
}

// Promise U1. Guarantee P9.
func TestSchedulesInClusterBackup(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now, f := launch.Release(t, bothDaysRelease), launch.Conclave.Path(t), newFriday13()
	source, backup := startCluster(t, 1, old), filepath.Join(t.TempDir(), "backup")
	f.store(source, old)
	source.must(old, "snapshot", "save", "--all", backup)
	c := newCluster(t, 1)
	c.must(now, slices.Concat([]string{"snapshot", "restore", backup}, c.nodes[0].Identity())...)
	c.start(0, now)
	c.awaitWarnings("paused", "report")
	c.expectNext(now, f.times(10, true))
}
