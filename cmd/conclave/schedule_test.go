package main

import (
	"bytes"
	"regexp"
	"testing"
	"time"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Guarantees P4, P5: after an outage, the jobs of missed times run one after another behind the
// job that was unfinished, and why reports the times that another policy dropped.
func TestSchedulesAfterOutage(t *testing.T) {
	testtier.Slow(t)
	ctx, config := t.Context(), embed.Config{Dir: t.TempDir()}
	start := func() (*embed.Node, *conclave.Client) {
		node, err := embed.Start(ctx, config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(node.Kill)
		client, err := conclave.Dial(ctx, node.Endpoints())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		return node, client
	}
	node, client := start()
	for name, s := range map[string]conclave.Schedule{"all": {Missed: conclave.MissedAll, NoOverlap: true}, "once": {}} {
		s.Cron, s.Queue = "@every 1s", name+"-jobs"
		if _, err := client.Schedule(name).Create(ctx, s); err != nil {
			t.Fatal(err)
		}
	}
	await := func(name, want string) {
		t.Helper()
		var out bytes.Buffer
		for end := time.Now().Add(patience); !regexp.MustCompile(want).Match(out.Bytes()); pause.For(ctx, 20*time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("why %s printed\n%s", name, &out)
			}
			out.Reset()
			run(ctx, []string{"why", name, "--endpoints", node.Endpoints()[0]}, nil, &out, &out)
		}
	}
	await("all", "adds no job until job 1 ")
	node.Kill()
	pause.For(ctx, 3*time.Second) // the outage: at least three times pass
	node, client = start()
	await("once", `it missed \d+ runs while no job could be added, the last at .* UTC`)
	await("all", `it also waits for ([3-9]|1\d) later jobs`)

	session, err := client.NewSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for id := range conclave.JobID(4) {
		jobs, err := session.Worker("all-jobs").Claim(ctx, 10)
		if err != nil || len(jobs) != 1 || jobs[0].ID != id+1 {
			t.Fatalf("got %v, %v; want job %d alone", jobs, err, id+1)
		}
		if err := jobs[0].Ack(ctx); err != nil {
			t.Fatal(err)
		}
	}
}
