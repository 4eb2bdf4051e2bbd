package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// djangoTasks compares conclave.django with django-tasks-db, which polls every 50 ms instead of every second.
func djangoTasks() []Workload {
	workload := func(measure, title string, figure Figure) Workload {
		return Workload{
			Name: "django-" + measure, Title: title, Group: "queues", Nodes: 3, Peer: "postgres", Against: "django-tasks-db",
			Figures: []Figure{figure}, Run: func(ctx context.Context, b *Bench) error { return runDjango(ctx, b, measure) },
		}
	}
	return []Workload{
		workload("wake", "Django, from enqueue to start", extra("wake", "median latency", "ms")),
		workload("backlog", "Django, backlog, 4 slots", extra("backlog", "throughput", "/s")),
	}
}

// runDjango gives the project a PostgreSQL with either backend, so Conclave's tasks go through the outbox.
func runDjango(ctx context.Context, b *Bench, measure string) (failure error) {
	endpoints, database := strings.Join(b.Cluster.Endpoints(), ","), b.Cluster
	if postgres := (system.Postgres{}); database.System() != postgres.Name() {
		program, err := postgres.Program()
		if err != nil {
			return err
		}
		dir, err := os.MkdirTemp(filepath.Dir(b.Dir), "django-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if database, err = system.Start(ctx, postgres, program, dir, system.Layout{Nodes: 1}); err != nil {
			return err
		}
		defer func() { failure = errors.Join(failure, database.Stop()) }()
	}
	const script = `set -e; backport=$(../.ci/django-tasks); bin=$(../.ci/python)
		PYTHONPATH=contenders:../clients/python/src:$backport exec "$bin/python3" -B -m django_site "$@"`
	cmd := exec.CommandContext(ctx, "bash", "-c", script, "django", measure, b.Cluster.System(), endpoints, database.Endpoints()[0])
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("the Django project has failed: %w", err)
	}
	b.Extra[measure], err = strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
	return err
}
