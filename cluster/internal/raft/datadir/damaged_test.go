package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
)

// A node that crashes while it replaces itself continues at its next start, also with --wal-dir. It must not
// get its old log back: the marks that show the damage may be gone.
//
// Promises S2, S7.
func TestLogThatWasSetAsideStaysAside(t *testing.T) {
	dir, walDir, id := Dir(t.TempDir()), t.TempDir(), Identity{Incarnation: 7}
	if err := dir.AttachLog(walDir, id, zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(dir.RaftLog(), "host", "1", "logdb-0")
	err := os.MkdirAll(store, 0o700)
	for _, name := range []string{"CURRENT", "MANIFEST-000001", "000002.log"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(store, name), nil, 0o600))
	}
	id.Complete = true
	if err := errors.Join(err, dir.CheckLog(id)); err != nil {
		t.Fatal(err)
	}

	crash := errors.New("crash")
	if err := dir.setAside(AllShards, func() error { return crash }, dir.RaftLog()); !errors.Is(err, crash) {
		t.Fatal(err)
	}
	if err := dir.AttachLog(walDir, id, zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	if damage, ok := errors.AsType[*DamageError](dir.CheckLog(id)); !ok || !damage.Log {
		t.Error("the old identity has its log again")
	}

	next := Identity{Incarnation: 8}
	if err := errors.Join(dir.InstallIdentity(next), dir.AttachLog(walDir, next, zerolog.Nop())); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir.RaftLog()); err != nil {
		t.Errorf("the new identity has no log: %v", err)
	}
}
