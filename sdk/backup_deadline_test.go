package conclave

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
)

// A failover ends the client's other backups, so the caller's own deadline must not cause one.
func TestBackupDeadlineKeepsEndpoint(t *testing.T) {
	dir := t.TempDir()
	c := dial(t, []string{"unix://" + dir + "/a", "unix://" + dir + "/b", "unix://" + dir + "/c"})
	before := c.calls.Endpoints.Pick()
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := c.BackupNamespace(ctx, io.Discard, 0, nil); err == nil {
		t.Error("a backup succeeded after its deadline")
	}
	if _, err := c.RestoreNamespace(ctx, strings.NewReader("x"), 1); err == nil {
		t.Error("a restore succeeded after its deadline")
	}
	if c.calls.Endpoints.Pick() != before {
		t.Error("the client failed over")
	}
}

// A timeout is sent in whole milliseconds, so the node can report it before the caller's context is done.
func TestBackupTimeoutAtNodeKeepsEndpoint(t *testing.T) {
	serve := func() string {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeDeadlineExceeded, context.DeadlineExceeded))
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		t.Cleanup(server.Close)
		return server.URL
	}
	for name, call := range map[string]func(context.Context, *Client) error{
		"Backup": func(ctx context.Context, c *Client) error { return c.Backup(ctx, io.Discard, nil) },
		"ReadBackup": func(ctx context.Context, c *Client) error {
			return c.ReadBackup(ctx, BackupOptions{}, func(r io.Reader) error {
				_, err := io.Copy(io.Discard, r)
				return err
			})
		},
		"RestoreNamespace": func(ctx context.Context, c *Client) error {
			_, err := c.RestoreNamespace(ctx, strings.NewReader("x"), 1)
			return err
		},
	} {
		for left, want := range map[time.Duration]bool{time.Millisecond: false, time.Minute: true} {
			c := dial(t, []string{serve(), serve(), serve()})
			before := c.calls.Endpoints.Pick()
			err := call(fixedTimeLeft{t.Context(), left}, c)
			if moved := c.calls.Endpoints.Pick() != before; err == nil || moved != want {
				t.Errorf("%s with %v left returned %v; failed over: %t", name, left, err, moved)
			}
		}
	}
}

// fixedTimeLeft is a context that never reaches its deadline.
type fixedTimeLeft struct {
	context.Context
	left time.Duration
}

func (c fixedTimeLeft) Deadline() (time.Time, bool) { return time.Now().Add(c.left), true }
