package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// backupKeysPerJob: 100,000 jobs beside 1,000,000 keys.
	backupKeysPerJob  = 10
	backupJobProducer = 256
	queueName         = "jobs"
)

// backup saves everything while the servers run, and makes a new cluster of it.
func backup() Workload {
	return Workload{
		Name: "backup", Title: "500,000 keys and 50,000 jobs", Nodes: 1,
		Group: "backup", Size: 500_000,
		Figures: []Figure{
			extra("save_seconds", "backup", "s"), extra("restore_seconds", "restore", "s"),
			extra("restore_command_peak_mib", "restore's memory", "MiB"), extra("ready_seconds", "first start", "s"),
		},
		Run: runBackup,
	}
}

func runBackup(ctx context.Context, b *Bench) error {
	keys, jobs := b.Size, b.Size/backupKeysPerJob
	if jobs < 1 {
		return fmt.Errorf("a backup needs %d keys or more", backupKeysPerJob)
	}
	began := time.Now()
	if err := load(ctx, b, 0, keys); err != nil {
		return err
	}
	b.Say("%d keys after %s", keys, time.Since(began).Round(time.Second))
	if err := enqueueMany(ctx, b, jobs); err != nil {
		return err
	}
	b.Say("%d jobs after %s", jobs, time.Since(began).Round(time.Second))
	b.Extra["load_seconds"] = time.Since(began).Seconds()
	if _, err := b.settle(ctx); err != nil {
		return err
	}
	file := filepath.Join(b.Dir, "backup")
	if err := b.save(ctx, file); err != nil {
		return err
	}
	if err := b.Cluster.Stop(); err != nil {
		return err
	}
	restored, err := b.Cluster.Restore(ctx, file)
	if err != nil {
		return err
	}
	b.Extra["restore_seconds"] = restored.Took.Seconds()
	b.Extra["restore_cpu_seconds"] = restored.CPU.Seconds()
	b.Extra["restore_command_peak_mib"] = mib(restored.Peak)
	ready, err := b.Cluster.Restart(ctx)
	if err != nil {
		return err
	}
	b.Extra["ready_seconds"] = ready.Seconds()
	return b.complete(ctx, keys)
}

// save measures the backup, and the node meanwhile.
func (b *Bench) save(ctx context.Context, file string) error {
	if err := b.Cluster.ForgetPeak(); err != nil {
		return err
	}
	before, err := b.Cluster.Usage()
	if err != nil {
		return err
	}
	saved, err := b.Cluster.Save(ctx, file)
	if err != nil {
		return err
	}
	after, err := b.Cluster.Usage()
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	b.Extra["file_mib"] = mib(info.Size())
	b.Extra["save_seconds"] = saved.Took.Seconds()
	b.Extra["save_cpu_seconds"] = (saved.CPU + after.CPU - before.CPU).Seconds()
	b.Extra["save_command_peak_mib"] = mib(saved.Peak)
	b.Extra["save_node_before_mib"] = mib(before.Resident)
	b.Extra["save_node_peak_mib"] = mib(after.Peak)
	return nil
}

// complete reads a key and takes a job.
func (b *Bench) complete(ctx context.Context, keys int) error {
	if err := read(ctx, b.Client(0), key(keys-1)); err != nil {
		return err
	}
	s, err := b.Client(0).Session(ctx, sessionTTL)
	if err != nil {
		return err
	}
	size := 0
	err = s.Work(ctx, queueName, func(body string) bool {
		size = len(body)
		return false
	})
	if err == nil && size != valueSize {
		err = fmt.Errorf("a restored job has %d bytes", size)
	}
	return errors.Join(err, s.Close(ctx))
}

func enqueueMany(ctx context.Context, b *Bench, n int) error {
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for caller := range backupJobProducer {
		client, in := b.Client(caller), newInput(caller)
		group.Go(func() error {
			for next.Add(1) <= int64(n) {
				if err := client.Enqueue(ctx, queueName, in.value()); err != nil {
					return fmt.Errorf("enqueuing a job: %w", err)
				}
			}
			return nil
		})
	}
	return group.Wait()
}
