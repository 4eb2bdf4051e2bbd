//go:build linux && amd64

package world_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/sim/simtest"
	"github.com/conclavehq/conclave/test/sim/world"
)

// operate performs a random operation in a directory, and describes its result.
func operate(dir string, r *rand.Rand) string {
	path := func() string { return dir + []string{"/a", "/b", "/c", "/a/x", "/b/x", "/b/y"}[r.IntN(6)] }
	a, b, n := path(), path(), r.Int64N(9000)
	switch r.IntN(9) {
	case 0:
		return fmt.Sprint(os.Mkdir(a, 0o700))
	case 1:
		return fmt.Sprint(os.Remove(a))
	case 2:
		return fmt.Sprint(os.RemoveAll(a) == nil)
	case 3:
		return fmt.Sprint("rename ", a, b, strings.HasPrefix(b, a) || os.Rename(a, b) == nil)
	case 4:
		return fmt.Sprint(os.Link(a, b))
	case 5:
		return fmt.Sprint(os.ReadDir(a))
	}
	f, err := os.OpenFile(a, os.O_RDWR|[]int{0, os.O_CREATE, os.O_CREATE | os.O_EXCL, os.O_TRUNC, os.O_APPEND}[r.IntN(5)], 0o600)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if must(f.Seek(n, io.SeekStart)); n%3 == 0 {
		check(f.Truncate(r.Int64N(9000)))
	} else {
		must(fmt.Fprint(f, n))
	}
	return fmt.Sprint(must(f.Stat()).Size(), must(f.Seek(0, io.SeekCurrent)), string(must(os.ReadFile(a))))
}

func TestFilesBehaveAsOnLinux(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		disk := w.NewHost().NewDisk("d", 1<<30)
		for step := range uint64(20_000) {
			in := func(dir string) string {
				return strings.ReplaceAll(operate(dir, rand.New(rand.NewPCG(1, step))), dir, "")
			}
			if got, want := in(disk.Path()), in(world.WorkDir); got != want {
				t.Fatalf("step %d: got %.200q, want %.200q", step, got, want)
			}
		}
	})
}

// sectors expands each letter to a sector.
func sectors(letters string) (data []byte) {
	for _, letter := range []byte(letters) {
		data = append(data, bytes.Repeat([]byte{letter}, 512)...)
	}
	return data
}

// Each case changes the durable file f, which has the sectors "aa". It lists all that f may then contain.
func TestPowerLoss(t *testing.T) {
	write := func(f *os.File, letters string, at int64) { must(f.WriteAt(sectors(letters), 512*at)) }
	replace := func(f *os.File, sync bool) {
		next := must(os.Create(f.Name() + ".new"))
		if write(next, "b", 0); sync {
			check(next.Sync())
		}
		check(os.Rename(next.Name(), f.Name()))
	}
	syncDir := func(d *world.Disk) { check(must(os.Open(d.Path())).Sync()) }
	for name, test := range map[string]struct {
		change func(*world.Disk, *os.File)
		want   string
	}{
		"synced":       {func(_ *world.Disk, f *os.File) { write(f, "bb", 1); check(f.Sync()) }, "abb"},
		"torn":         {func(_ *world.Disk, f *os.File) { write(f, "bb", 1); write(f, "c", 3) }, "aa,ab,abb,abbc"},
		"truncated":    {func(_ *world.Disk, f *os.File) { check(f.Truncate(0)) }, ",aa"},
		"written back": {func(_ *world.Disk, f *os.File) { replace(f, false); elapse(time.Minute) }, "b"},
		"reordered":    {func(d *world.Disk, f *os.File) { d.Reorders = true; write(f, "bb", 0) }, "aa,ab,ba,bb"},
		"lying":        {func(d *world.Disk, f *os.File) { d.Lies = true; write(f, "b", 0); check(f.Sync()) }, "aa,ba"},
		"during the fsync": {func(_ *world.Disk, f *os.File) {
			time.AfterFunc(time.Microsecond, func() { write(f, "b", 0) })
			check(f.Sync())
		}, "aa,ba"},
		"unsynced rename":         {func(_ *world.Disk, f *os.File) { replace(f, true) }, "aa,b"},
		"rename of unsynced data": {func(d *world.Disk, f *os.File) { replace(f, false); syncDir(d) }, ",b"},
		"atomic replacement":      {func(d *world.Disk, f *os.File) { replace(f, true); syncDir(d) }, "b"},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(w *world.World) {
				seen := make(map[string]bool)
				for i := range 4000 {
					host := w.NewHost()
					disk := host.NewDisk(fmt.Sprint(i), 1<<20)
					f := must(os.Create(disk.Path() + "/f"))
					write(f, "aa", 0)
					check(f.Sync())
					syncDir(disk)
					test.change(disk, f)
					host.PowerLoss()
					data, letters := must(os.ReadFile(f.Name())), ""
					for sector := range slices.Chunk(data, 512) {
						letters += string(sector[0])
					}
					if seen[letters] = true; !bytes.Equal(data, sectors(letters)) {
						t.Fatalf("a sector is torn: %q", data)
					}
				}
				if got := strings.Join(slices.Sorted(maps.Keys(seen)), ","); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestFullDisk(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		dir, data := w.NewHost().NewDisk("d", 3<<20).Path(), make([]byte, 2<<20)
		check(os.WriteFile(dir+"/a", data, 0o600))
		var fs syscall.Statfs_t
		check(syscall.Statfs(dir, &fs))
		if err := os.WriteFile(dir+"/b", data, 0o600); !errors.Is(err, syscall.ENOSPC) || int64(fs.Bavail)*fs.Bsize != 1<<20 {
			t.Errorf("got %v with %d free blocks", err, fs.Bavail)
		}
		check(os.Remove(dir + "/a"))
		check(os.WriteFile(dir+"/b", data, 0o600))
	})
}

func TestCrashBeforeACall(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		host := w.NewHost()
		disk := host.NewDisk("d", 1<<20)
		lock := func() error {
			return syscall.Flock(int(must(os.Open(disk.Path())).Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		}
		disk.Before = func(call, _ string, _ bool) syscall.Errno {
			if call == "mkdirat" {
				host.PowerLoss()
			}
			return 0
		}
		p := start(host, func() {
			check(lock())
			elapse(time.Minute)
			t.Errorf("the call returned %v", os.Mkdir(disk.Path()+"/a", 0o700))
		})
		if elapse(time.Second); lock() == nil {
			t.Error("two processes have the lock")
		}
		if p.Wait(); lock() != nil || len(must(os.ReadDir(disk.Path()))) > 0 {
			t.Error("the process has kept its lock, or its call had an effect")
		}
	})
}
