package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// An audit log that accepts nothing, as on a hung disk, stops no login.
func TestBlockedAuditLog(t *testing.T) {
	testtier.Slow(t)
	name := filepath.Join(t.TempDir(), "audit")
	testkit.Must(t, syscall.Mkfifo(name, 0o600))
	pipe := testkit.Value(os.OpenFile(name, os.O_RDWR, 0))(t)
	testkit.Must(t, pipe.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	if _, err := pipe.Write(make([]byte, 4<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("filling the pipe: %v", err)
	}
	g := startGuarded(t, func(s *config.Server) { s.AuditLog = name })
	defer pipe.Close()
	unblock := time.AfterFunc(30*time.Second, func() { _ = pipe.Close() })
	g.expect("", "AuthService/AddUser", `{"name":"root","password":"secret-of-root"}`, "{}")
	g.expect("", "AuthService/EnableAuth", `{}`, "{}")
	g.login("root", "secret-of-root")
	if !unblock.Stop() {
		t.Error("the calls have waited for the audit log")
	}
}
