package logfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/vfs"
)

// blocked is a file system whose writes and syncs take until they are reported.
type blocked struct {
	vfs.FS
	reports chan string
}

type blockedFile struct {
	vfs.File
	reports chan string
}

func (b blocked) Create(name string) (vfs.File, error) {
	file, err := b.FS.Create(name)
	return blockedFile{file, b.reports}, err
}

func (b blocked) OpenDir(name string) (vfs.File, error) {
	dir, err := b.FS.OpenDir(name)
	return blockedFile{dir, b.reports}, err
}

var errSilence = errors.New("nothing is reported")

func (f blockedFile) wait() error {
	select {
	case <-f.reports:
		return nil
	case <-time.After(20 * time.Second):
		return errSilence
	}
}

func (f blockedFile) Write(p []byte) (int, error) { return len(p), f.wait() }
func (f blockedFile) Sync() error                 { return f.wait() }

// A slow write or sync of the log is reported while it lasts, and a fast one never.
func TestSlowDiskIsReported(t *testing.T) {
	reports := make(chan string)
	OnSlow(time.Millisecond, func(operation, file string, _ time.Duration) { reports <- operation + " " + file })
	t.Cleanup(func() { onSlow.Store(nil) })
	dir := filepath.Join(t.TempDir(), logDir+"0")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	disk := fileSystem{blocked{vfs.Default.(fileSystem).FS, reports}}
	file, err := disk.Create(filepath.Join(dir, "000002.log"))
	if err != nil {
		t.Fatal(err)
	}
	opened, err := disk.OpenDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.Write([]byte("x")); err != nil {
		t.Error("a write:", err)
	}
	if err := file.Sync(); err != nil {
		t.Error("a sync:", err)
	}
	if err := opened.Sync(); err != nil {
		t.Error("a sync of the directory:", err)
	}
}

// The syncs that the log waits for are measured, too. They go to the disk itself, so the
// test repeats them until one takes longer than a nanosecond before it is over.
func TestSlowSyncIsReported(t *testing.T) {
	reports := make(chan string, 1)
	OnSlow(1, func(operation, file string, _ time.Duration) {
		select {
		case reports <- operation + " " + file:
		default:
		}
	})
	t.Cleanup(func() { onSlow.Store(nil) })
	dir := filepath.Join(t.TempDir(), logDir+"0")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file, err := vfs.Default.Create(filepath.Join(dir, "000002.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	for until := time.Now().Add(20 * time.Second); time.Now().Before(until); {
		if err := file.Sync(); err != nil {
			t.Fatal(err)
		}
		select {
		case said := <-reports:
			if said != "syncdata 000002.log" {
				t.Errorf("reported: %s", said)
			}
			return
		default:
		}
	}
	t.Error(errSilence)
}
