package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden file; only for a new format version")

var header = Header{Cluster: 0xC0FFEE, Shards: []uint64{1, 2, 4}, Made: time.UnixMilli(1_700_000_000_123), Program: "conclave test"}

// written returns a backup with some records for each shard.
func written(t testing.TB) []byte { return writtenWith(t, header) }

func writtenWith(t testing.TB, header Header) []byte {
	t.Helper()
	var out bytes.Buffer
	err := Write(&out, header, func(shard uint64, out io.Writer) error {
		w, err := snapshot.NewWriter(out, &storagev1.SnapshotHeader{ShardId: shard, AppliedIndex: 10 * shard})
		for i := range 3 {
			err = errors.Join(err, w.Add(fmt.Appendf(nil, "key %d", i), fmt.Appendf(nil, "of shard %d", shard)))
		}
		return errors.Join(err, w.Finish())
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// read reads a backup to its end, and the records of all shards but those to skip.
func read(data []byte, skip ...uint64) (h Header, records []string, err error) {
	r, err := NewReader(iotest.HalfReader(bytes.NewReader(data)))
	if err != nil {
		return h, nil, err
	}
	for {
		shard, in, err := r.Next()
		if errors.Is(err, io.EOF) {
			return r.Header(), records, nil
		}
		if err != nil {
			return h, nil, err
		}
		if slices.Contains(skip, shard) {
			continue
		}
		state, err := snapshot.NewReader(in)
		if err != nil {
			return h, nil, err
		}
		for {
			key, value, err := state.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return h, nil, err
			}
			records = append(records, fmt.Sprintf("%d: %s %s", state.Header().GetAppliedIndex(), key, value))
		}
	}
}

func TestRoundTrip(t *testing.T) {
	data := written(t)
	h, records, err := read(data)
	if err != nil || len(records) != 9 || records[8] != "40: key 2 of shard 4" {
		t.Errorf("%q, %v", records, err)
	}
	if diff := cmp.Diff(header, h); diff != "" {
		t.Errorf("header (-want +got):\n%s", diff)
	}
	if _, records, err := read(data, 1, 4); err != nil || len(records) != 3 {
		t.Errorf("without two shards: %q, %v", records, err)
	}
}

// Promise S4: old backups stay readable.
func TestGolden(t *testing.T) {
	stated := header
	stated.Format = 15
	checkGolden(t, "backup_v2.hex", writtenWith(t, stated))
	old := inVersion1(written(t))
	checkGolden(t, "backup_v1.hex", old)
	if _, records, err := read(old); err != nil || len(records) != 9 {
		t.Errorf("version 1: %q, %v", records, err)
	}
}

// inVersion1 changes the version of a backup to 1, which has the same layout.
func inVersion1(file []byte) []byte {
	file[len(magic)] = 1
	body := file[:len(file)-sha256.Size]
	sum := sha256.Sum256(body)
	return append(body, sum[:]...)
}

// Promise U1: a file of version 1 with a newer command format was stored with guardOffset, which the reader removes.
func TestGuardedBackupOpens(t *testing.T) {
	var file bytes.Buffer
	err := Write(&file, Header{Shards: []uint64{2}, Format: uncheckedFormat + 1}, func(shard uint64, out io.Writer) error {
		w, err := snapshot.NewWriter(out, &storagev1.SnapshotHeader{ShardId: shard})
		return errors.Join(err, addRecord(w, shardKey, &storagev1.ShardRecord{Format: plainFormat + guardOffset}), w.Finish())
	})
	if err != nil {
		t.Fatal(err)
	}
	plain, _ := (&storagev1.ShardRecord{Format: plainFormat}).MarshalVT()
	want := []string{fmt.Sprintf("0: %s %s", shardKey, plain)}
	if _, records, err := read(inVersion1(file.Bytes())); err != nil || !slices.Equal(records, want) {
		t.Errorf("got %q, %v; want %q", records, err, want)
	}
}

func checkGolden(t *testing.T, name string, file []byte) {
	path := filepath.Join("testdata", name)
	now := hex.Dump(file)
	if *rewrite {
		if err := os.WriteFile(path, []byte(now), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), now); diff != "" {
		t.Errorf("the format changed (-golden +now):\n%s", diff)
	}
}

// Any damaged byte, any truncation and anything more is noticed.
func TestDamage(t *testing.T) {
	data := written(t)
	for i := range data {
		broken := bytes.Clone(data)
		broken[i] ^= 0x41
		if _, _, err := read(broken); err == nil {
			t.Errorf("byte %d of %d changed, and read", i, len(data))
		}
		if _, _, err := read(data[:i]); err == nil {
			t.Errorf("cut off after %d of %d bytes, and read", i, len(data))
		}
	}
	if _, _, err := read(append(data, 0)); !errors.Is(err, ErrDamaged) {
		t.Errorf("something follows: %v", err)
	}
}

func TestReadErrorIsNotDamage(t *testing.T) {
	data, failure := written(t), &os.PathError{Op: "read", Path: "backup", Err: errors.New("input/output error")}
	for i := range len(data) + 1 {
		r, err := NewReader(io.MultiReader(bytes.NewReader(data[:i]), iotest.ErrReader(failure)))
		for err == nil {
			_, _, err = r.Next()
		}
		if !errors.Is(err, failure) || errors.Is(err, ErrDamaged) {
			t.Fatalf("after %d of %d bytes: %v", i, len(data), err)
		}
	}
}

// Founders of any version compare this digest.
func TestDigestIsThatOfTheFile(t *testing.T) {
	data := written(t)
	r, err := NewReader(bytes.NewReader(data))
	for err == nil {
		_, _, err = r.Next()
	}
	if want := sha256.Sum256(data); !errors.Is(err, io.EOF) || !bytes.Equal(r.Digest(), want[:]) {
		t.Errorf("got %x, %v; want %x", r.Digest(), err, want)
	}
}
