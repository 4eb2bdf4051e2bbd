package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
)

// Without a response, the jobs in flight may have been enqueued.
func TestFileWithoutAnAnswer(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	defer silent.Close()
	var stderr strings.Builder
	args := strings.Fields("queue put mails --file - --skip 1 --timeout 200ms --endpoints " + silent.URL)
	if code := run(t.Context(), args, strings.NewReader("a\nb\nc\n"), io.Discard, &stderr); code != cli.ExitUnavailable ||
		!strings.Contains(stderr.String(), "no jobs were added, and either all or none of the next 2 (lines 2 to 3): check with conclave queue stats mails, and continue with --skip 3 or 1") {
		t.Errorf("%d, %s", code, &stderr)
	}
}

// If a pipe's writer pauses, the jobs that have already arrived are enqueued.
func TestJobsOfAPipe(t *testing.T) {
	asked := make(chan bool, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case asked <- true:
		default:
		}
		http.NotFound(w, r)
	}))
	defer server.Close()
	in, out := io.Pipe()
	code := make(chan int)
	go func() {
		args := strings.Fields("queue put mails --file - --timeout 200ms --endpoints " + server.URL)
		code <- run(t.Context(), args, in, io.Discard, io.Discard)
	}()
	if _, err := io.WriteString(out, "42\n"); err != nil {
		t.Fatal(err)
	}
	select {
	case <-asked:
	case <-time.After(20 * time.Second):
		t.Error("the job waits for the next one")
	}
	_ = out.Close()
	if got := <-code; got != cli.ExitUnavailable {
		t.Errorf("exit code %d", got)
	}
}
