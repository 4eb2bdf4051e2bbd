package main

import (
	"bytes"
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/conclavetest"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Ann has a and waits for b, which Bob has, who waits for c, which Cai has. Each is one session.
func TestWhyTellsWhatHoldersWaitFor(t *testing.T) {
	srv := conclavetest.Start(t)
	client := srv.Client(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, holder := range []struct{ name, has, wants string }{{"cai", "c", ""}, {"bob", "b", "c"}, {"ann", "a", "b"}} {
		s, err := client.NewSession(ctx, conclave.WithIdentity(holder.name), conclave.WithTTL(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		if _, err = s.Mutex(holder.has).Lock(ctx); err != nil {
			t.Fatal(err)
		}
		if holder.wants == "" {
			continue
		}
		go func() { _, _ = s.Mutex(holder.wants).Lock(ctx) }() // ends with the test
		if err = awaitLine(ctx, client, holder.wants); err != nil {
			t.Fatal(err)
		}
	}
	var out, complaints bytes.Buffer
	if code := run(ctx, []string{"why", "a", "--endpoints", srv.Endpoints()[0]}, nil, &out, &complaints); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, &complaints)
	}
	want := `^mutex "a" is held by ann .*
  ann .* waits for mutex "b"
    mutex "b" is held by bob .*
      bob .* waits for mutex "c"
        mutex "c" is held by cai .*
to force its release: conclave mutex break a --reason TEXT
$`
	if !regexp.MustCompile(want).MatchString(out.String()) {
		t.Errorf("it says\n%s", &out)
	}
}

// Ann has a lock, and waits at a barrier for somebody else.
func TestWhyTellsWhoIsMissing(t *testing.T) {
	srv := conclavetest.Start(t)
	client := srv.Client(t)
	s, err := client.NewSession(t.Context(), conclave.WithIdentity("ann"), conclave.WithTTL(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = s.Mutex("a").Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = s.Barrier("start", 2, conclave.WaitOnLoss).Enter(t.Context()) }() // ends with the test
	awaitWhy(t, srv, `
  ann .* waits for barrier "start"
    barrier "start" waits for more parties: 1 of 2 have entered
`, "a")
}

// Ann works at a job, and waits for a lock that Bob has.
func TestWhyTellsWhatWorkersWaitFor(t *testing.T) {
	srv := conclavetest.Start(t)
	client := srv.Client(t)
	if _, err := client.Queue("crawl").Enqueue(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	bob, err := client.NewSession(t.Context(), conclave.WithIdentity("bob"), conclave.WithTTL(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = bob.Mutex("site").Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	ann, err := client.NewSession(t.Context(), conclave.WithIdentity("ann"), conclave.WithTTL(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = ann.Worker("crawl").Claim(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = ann.Mutex("site").Lock(t.Context()) }() // ends with the test
	awaitWhy(t, srv, `^job 1 is claimed by ann .*
  ann .* waits for mutex "site"
    mutex "site" is held by bob `, "crawl", "1")
	if _, err = ann.Register(t.Context(), conclave.Instance{Service: "fetch", ID: "f1", Address: "10.0.0.7:80"}); err != nil {
		t.Fatal(err)
	}
	awaitWhy(t, srv, `^instance "f1" .*
  it expires .*
  ann .* waits for mutex "site"
    mutex "site" is held by bob `, "fetch", "f1")
}

// awaitWhy runs conclave why until it says what is wanted.
func awaitWhy(t *testing.T, srv *conclavetest.Server, want string, args ...string) {
	t.Helper()
	args = append([]string{"why", "--endpoints", srv.Endpoints()[0]}, args...)
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	var out bytes.Buffer
	for end := time.Now().Add(patience); !regexp.MustCompile(want).MatchString(out.String()); <-look.C {
		if time.Now().After(end) {
			t.Fatalf("it says\n%s", &out)
		}
		out.Reset()
		run(t.Context(), args, nil, &out, &out)
	}
}

// awaitLine waits until somebody waits for a mutex.
func awaitLine(ctx context.Context, c *conclave.Client, name string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	look := time.NewTicker(time.Millisecond)
	defer look.Stop()
	for {
		m, err := c.GetMutex(ctx, name)
		if err != nil || m.Waiting > 0 {
			return err
		}
		<-look.C
	}
}

// A job that is at a worker says how far that is.
func TestWhyTellsProgress(t *testing.T) {
	srv := conclavetest.Start(t)
	client := srv.Client(t)
	s, err := client.NewSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err = client.Queue("crawl").Enqueue(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	jobs, err := s.Worker("crawl").Claim(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if err = jobs[0].Progress(t.Context(), "page 17 of 40"); err != nil {
		t.Fatal(err)
	}
	var out, complaints bytes.Buffer
	if code := run(t.Context(), []string{"why", "crawl", "1", "--endpoints", srv.Endpoints()[0]}, nil, &out, &complaints); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, &complaints)
	}
	if !regexp.MustCompile(`^job 1 is claimed by .*\n  progress: page 17 of 40\n$`).MatchString(out.String()) {
		t.Errorf("it says\n%s", &out)
	}
}
