package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// idle measures a cluster without requests.
func idle(nodes int) Workload {
	w := Workload{
		Name: "idle", Title: "An idle node", Nodes: nodes, Duration: 15 * time.Second, Run: runIdle,
		Figures: []Figure{extra("idle_mib", "memory", "MiB"), extra("anonymous_mib", "anonymous memory", "MiB"), extra("idle_cpu_percent", "CPU", "%")},
	}
	if nodes == 1 {
		w.Figures = append(w.Figures, extra("program_mb", "stripped binary; for etcd, with etcdctl and etcdutl", "MB"))
	} else {
		w.Name, w.Title = fmt.Sprint("idle-", nodes), fmt.Sprint(nodes, " idle nodes")
	}
	return w
}

func runIdle(ctx context.Context, b *Bench) error {
	var used [2]system.Usage
	var cpu [2]time.Duration
	var failed [2][2]error
	sample := func(i int) func() {
		return func() {
			used[i], failed[i][0] = b.Cluster.Usage()
			cpu[i], failed[i][1] = b.Cluster.CPU()
		}
	}
	b.Opened, b.Closed = sample(0), sample(1)
	b.Start(ctx)
	<-b.Done()
	size, err := b.Cluster.ProgramSize()
	anonymous, unread := b.Cluster.Anonymous()
	b.Extra["anonymous_mib"] = mib(anonymous)
	seconds := b.Duration.Seconds()
	b.Extra["program_mb"] = float64(size) / 1e6
	b.Extra["idle_mib"] = mib(used[1].Resident)
	b.Extra["idle_cpu_percent"] = (cpu[1] - cpu[0]).Seconds() / seconds * 100
	b.Extra["wakeups_per_second"] = float64(used[1].Wakeups-used[0].Wakeups) / seconds
	return errors.Join(err, unread, errors.Join(failed[0][:]...), errors.Join(failed[1][:]...))
}

func mib(bytes int64) float64 { return float64(bytes) / (1 << 20) }
