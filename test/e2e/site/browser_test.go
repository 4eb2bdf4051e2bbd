package site

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"time"
)

const (
	source = "../../../tools/site"
	built  = source + "/dist"
)

// runNode runs a test file with Node's test runner.
func runNode(t *testing.T, file string, env ...string) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	_, err := exec.LookPath("chromium")
	if err == nil {
		_, err = os.Stat(built)
	}
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("install chromium and run make test/e2e/site: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", "--test-reporter=spec", file)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = source, t.Output(), t.Output(), time.Second
	cmd.Env = append(os.Environ(), env...)
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

func TestMarkdown(t *testing.T) {
	runNode(t, "test/markdown.test.js")
}

// The site needs nothing but a file server.
func TestBrowser(t *testing.T) {
	server := httptest.NewServer(http.FileServer(http.Dir(built)))
	defer server.Close()
	runNode(t, "test/browser.test.js", "SITE_URL="+server.URL)
}
