package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// witnessFile is next to Pebble's files and has the minimum length of Pebble's
// manifest: the manifest's name, an offset in it, and the CRC-32C of both.
//
// The manifest is the log of the DB's files. Pebble reads it up to the first incomplete
// record, and takes that for a write that a crash cut short. So damage to an older
// record would silently remove all tables that were added after it, and Pebble would
// delete their files. The witness distinguishes the two.
const witnessFile = "WITNESS"

const witnessFormat = "conclave-witness 1 %s %d %08x\n"

// witness guards the manifest of a DB. Its methods must not be called concurrently.
type witness struct {
	fs  vfs.FS
	dir string
	// readOnly makes check leave the manifest unsynced.
	readOnly bool
}

// check returns an error if the manifest has lost records. A DB without a witness is
// new, or was built from a snapshot and never opened.
func (w witness) check() error {
	known, err := w.recorded()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = w.since(known)
	return err
}

// update writes the current end of the manifest to the witness. It returns a lostError instead of moving the
// witness back. A witness that is itself missing or damaged is replaced.
func (w witness) update() error {
	known, err := w.recorded()
	if err != nil && fileutil.Environmental(err) {
		return err
	}
	now, err := w.since(known)
	if err != nil {
		return err
	}
	return w.replace(fmt.Appendf(nil, witnessFormat, now.manifest, now.offset, checksum(now.manifest, now.offset)))
}

// manifestPosition is an offset in a manifest. The zero value precedes all others.
type manifestPosition struct {
	manifest string
	offset   int64
}

// lostError means that records of the manifest are missing or cannot be read.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }

// recorded returns the position in the witness file, or zero and an error.
func (w witness) recorded() (known manifestPosition, err error) {
	raw, err := w.read(witnessFile)
	if err != nil {
		return known, err
	}
	var sum uint32
	_, err = fmt.Sscanf(string(raw), witnessFormat, &known.manifest, &known.offset, &sum)
	if err != nil || sum != checksum(known.manifest, known.offset) {
		return manifestPosition{}, fmt.Errorf("%s is damaged", w.fs.PathJoin(w.dir, witnessFile))
	}
	return known, nil
}

// since returns the end of the manifest, or a lostError if that precedes a known position.
func (w witness) since(known manifestPosition) (now manifestPosition, err error) {
	if now.manifest, err = w.manifest(); err != nil {
		return now, err
	}
	if newer(known.manifest, now.manifest) {
		return now, lostError{fmt.Errorf("the manifest %s is lost: %s is the newest", known.manifest, now.manifest)}
	}
	if now.offset, err = w.end(now.manifest); err != nil {
		return now, err
	}
	// A new manifest starts with all files of the DB.
	if now.manifest == known.manifest && now.offset < known.offset {
		return now, lostError{fmt.Errorf("%s is damaged: only the first %d of at least %d bytes are intact",
			w.fs.PathJoin(w.dir, now.manifest), now.offset, known.offset)}
	}
	return now, nil
}

// newer reports whether a manifest was created after another one. Names end with a
// number of at least six digits.
func newer(name, than string) bool {
	return cmp.Or(cmp.Compare(len(name), len(than)), cmp.Compare(name, than)) > 0
}

func checksum(manifest string, offset int64) uint32 {
	return crc32.Checksum(fmt.Appendf(nil, "%s %d", manifest, offset), crc32.MakeTable(crc32.Castagnoli))
}

// manifest returns the name of the manifest in use, empty if there is no DB.
func (w witness) manifest() (string, error) {
	found, err := pebble.Peek(w.dir, w.fs)
	if err != nil {
		return "", err
	}
	return w.fs.PathBase(found.ManifestFilename), nil
}

// end returns the offset after the last complete record of a manifest. Unless the witness is
// read-only, it makes the file durable up to there.
func (w witness) end(manifest string) (end int64, err error) {
	file, err := w.fs.Open(w.fs.PathJoin(w.dir, manifest))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	for r := record.NewReader(file, 0); ; end = r.Offset() {
		one, err := r.Next()
		if err == nil {
			_, err = io.Copy(io.Discard, one)
		}
		if _, failed := errors.AsType[syscall.Errno](err); failed {
			return 0, lostError{err}
		}
		if err != nil {
			break // at its end, or at the first incomplete record
		}
	}
	if w.readOnly {
		return end, nil
	}
	return end, file.Sync()
}

func (w witness) read(name string) (content []byte, err error) {
	file, err := w.fs.Open(w.fs.PathJoin(w.dir, name))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	return io.ReadAll(file)
}

// replace replaces the witness atomically and durably.
func (w witness) replace(content []byte) error {
	path := w.fs.PathJoin(w.dir, witnessFile)
	fresh := path + ".new"
	file, err := w.fs.Create(fresh, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, bytes.NewReader(content))
	if err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := w.fs.Rename(fresh, path); err != nil {
		return err
	}
	dir, err := w.fs.OpenDir(w.dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
