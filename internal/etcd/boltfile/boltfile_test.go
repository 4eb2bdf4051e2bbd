package boltfile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/internal/format/archive"
)

// pages is a source with pages of three.
type pages struct {
	keys   []archive.Key
	leases []archive.Lease
}

func (p pages) Keys(_ context.Context, from []byte) ([]archive.Key, bool, error) {
	i := 0
	for i < len(p.keys) && bytes.Compare(p.keys[i].Key, from) < 0 {
		i++
	}
	end := min(i+3, len(p.keys))
	return p.keys[i:end], end < len(p.keys), nil
}

func (p pages) Leases(context.Context, int64) ([]archive.Lease, bool, error) {
	return p.leases, false, nil
}

func some() pages {
	p := pages{leases: []archive.Lease{{ID: -8, TTL: time.Minute}, {ID: 7, TTL: 1500 * time.Millisecond}}}
	for i := range 100 {
		p.keys = append(p.keys, archive.Key{
			Key: fmt.Appendf(nil, "key/%03d", i), Value: bytes.Repeat([]byte{byte(i)}, 100*i), CreateRevision: int64(200 - i),
			ModRevision: int64(300 - i/2), Version: int64(i + 1), // two keys change in each revision
		})
	}
	p.keys[3].Lease, p.keys[4].Lease = 7, 99
	return p
}

func written(t testing.TB, source pages) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := Write(t.Context(), path, Header{Revision: 500}, source); err != nil {
		t.Fatal(err)
	}
	return path
}

func readAll(t testing.TB, path string) (pages, *File, error) {
	t.Helper()
	f, err := Read(t.Context(), path, t.TempDir(), func(int64) {})
	if err != nil {
		return pages{}, nil, err
	}
	defer func() { _ = f.Close() }()
	all := pages{leases: f.leases}
	var from []byte
	for more := true; more; {
		var page []archive.Key
		if page, more, err = f.Keys(t.Context(), from); err != nil {
			t.Fatal(err)
		}
		all.keys = append(all.keys, page...)
		from = append(bytes.Clone(page[len(page)-1].Key), 0)
	}
	return all, f, nil
}

func TestRoundTrip(t *testing.T) {
	path := written(t, some())
	got, f, err := readAll(t, path)
	if err != nil {
		t.Fatal(err)
	}
	want := some()
	want.leases[1].TTL = 2 * time.Second // whole seconds
	want.leases = append(want.leases, archive.Lease{ID: 99, TTL: archive.OrphanTTL})
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(pages{}), cmp.Comparer(bytes.Equal)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if f.Revision != 500 || !f.Auth.Empty() {
		t.Errorf("revision %d, users %v", f.Revision, f.Auth)
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*")); len(left) != 1 {
		t.Errorf("left behind: %v", left)
	}
}

// Whatever is wrong with a file ends with an error. Without a checksum, some changes are not
// noticed.
func TestDamage(t *testing.T) {
	path := written(t, some())
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(data)
	sealed := append(bytes.Clone(data), sum[:]...)
	try := func(name string, data []byte) error {
		broken := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(broken, data, 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, err := readAll(t, broken)
		return err
	}
	if err := try("sealed", sealed); err != nil {
		t.Error(err)
	}
	for i := 0; i < len(data); i += len(data) / 40 {
		broken := bytes.Clone(sealed)
		broken[i] ^= 0x41
		if err := try("sealed", broken); !errors.Is(err, ErrDamaged) {
			t.Errorf("byte %d: %v", i, err)
		}
		_ = try("bare", broken[:len(data)])
	}
	for _, size := range []int{0, 100, 4096, 8192, len(data) / 2} {
		if err := try("short", data[:size]); err == nil {
			t.Errorf("cut off after %d of %d bytes, and read", size, len(data))
		}
	}
}
