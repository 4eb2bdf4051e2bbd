package boltfile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/internal/format/archive"
)

// ErrDamaged means that a file is incomplete or was changed.
var ErrDamaged = errors.New("damaged etcd database file")

// File is a file that was read: its keys at the last revision, in key order.
type File struct {
	Meta
	// Revision is the last one. An etcd that never had a key is at revision 1.
	Revision int64
	// Auth has the users and roles.
	Auth etcdauth.State
	// Made is when the file was last written.
	Made time.Time
	// Size is its size in bytes.
	Size int64

	leases []archive.Lease
	sorted *scratch
}

var _ archive.Source = (*File)(nil)

// Read reads a file, and keeps its keys in a store below scratchDir until Close. An empty
// scratchDir is the directory for temporary files. progress gets the number of records that
// were read.
func Read(ctx context.Context, path, scratchDir string, progress func(records int64)) (*File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if err := checkSum(path, info.Size()); err != nil {
		return nil, err
	}
	sorted, err := newScratch(scratchDir)
	if err != nil {
		return nil, err
	}
	f := &File{Made: info.ModTime(), Size: info.Size(), sorted: sorted}
	if err := view(path, func(tx *bolt.Tx) error { return f.read(ctx, tx, progress) }); err != nil {
		return nil, both(err, sorted.close())
	}
	return f, nil
}

// checkSum compares a snapshot with the SHA-256 at its end. Other files have whole pages.
func checkSum(path string, size int64) error {
	if size%archive.Align != sha256.Size {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	sum := sha256.New()
	if _, err := io.CopyN(sum, file, size-sha256.Size); err != nil {
		return err
	}
	want, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	if !bytes.Equal(want, sum.Sum(nil)) {
		return fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	return nil
}

func (f *File) read(ctx context.Context, tx *bolt.Tx, progress func(int64)) error {
	keys := tx.Bucket(keyBucket)
	if keys == nil {
		return fmt.Errorf("%w: it contains no etcd v3 keys", ErrDamaged)
	}
	load, last, count := f.sorted.load(ctx), []byte(nil), int64(0)
	for cursor, at, value := keys.Cursor(), []byte(nil), []byte(nil); ; {
		if at == nil {
			at, value = cursor.First()
		} else {
			at, value = cursor.Next()
		}
		if at == nil {
			break
		}
		// Pages that lead back to each other would never end.
		if len(at) < 17 || bytes.Compare(at, last) <= 0 {
			return fmt.Errorf("%w: revision %x is out of order", ErrDamaged, at)
		}
		last = append(last[:0], at...)
		f.Revision = int64(binary.BigEndian.Uint64(at))
		if len(value) == 0 { // written by etcdutl snapshot restore --bump-revision
			continue
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil || len(kv.GetKey()) == 0 {
			return fmt.Errorf("%w: revision %x has no key", ErrDamaged, at)
		}
		var err error
		if len(at) > 17 { // a deletion
			err = load.remove(kv.GetKey())
		} else {
			err = load.set(kv.GetKey(), value)
		}
		if err != nil {
			return err
		}
		if count++; count%1000 == 0 {
			progress(count)
		}
	}
	if err := load.flush(0); err != nil {
		return err
	}
	// A compaction may be later than the last key.
	f.Revision = max(1, f.Revision, int64(number(tx, metaBucket, scheduledCompact)), int64(number(tx, metaBucket, finishedCompact)))
	var metaErr, authErr error
	f.Meta, metaErr = readMeta(tx)
	f.Auth, authErr = readAuth(tx)
	return errors.Join(metaErr, authErr, f.readLeases(tx))
}

func (f *File) readLeases(tx *bolt.Tx) error {
	err := each(tx, leaseBucket, func(_, value []byte) error {
		var lease leasepb.Lease
		err := proto.Unmarshal(value, &lease)
		f.leases = append(f.leases, archive.Lease{ID: lease.GetID(), TTL: time.Duration(lease.GetTTL()) * time.Second})
		return err
	})
	slices.SortFunc(f.leases, func(a, b archive.Lease) int { return cmp.Compare(a.ID, b.ID) })
	return err
}

// Close removes what Read has kept.
func (f *File) Close() error { return f.sorted.close() }

// Leases implements archive.Source.
func (f *File) Leases(context.Context, int64) ([]archive.Lease, bool, error) {
	return f.leases, false, nil
}

// pageBytes is about how much a page of keys has.
const pageBytes = 1 << 20

// Keys implements archive.Source.
func (f *File) Keys(ctx context.Context, from []byte) (page []archive.Key, more bool, err error) {
	records, err := f.sorted.db.NewIterWithContext(ctx, nil)
	if err != nil {
		return nil, false, err
	}
	defer func() { err = both(err, records.Close()) }()
	size := 0
	for valid := records.SeekGE(from); valid; valid = records.Next() {
		if size >= pageBytes {
			return page, true, nil
		}
		value, err := records.ValueAndErr()
		if err != nil {
			return nil, false, err
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return nil, false, err
		}
		page = append(page, archive.Key{
			Key: kv.GetKey(), Value: kv.GetValue(), CreateRevision: kv.GetCreateRevision(),
			ModRevision: kv.GetModRevision(), Version: kv.GetVersion(), Lease: kv.GetLease(),
		})
		size += len(value)
	}
	return page, false, records.Error()
}

// Database returns the database file in the data directory of an etcd, and whether dir is
// one.
func Database(dir string) (path string, found bool) {
	path = filepath.Join(dir, "member", "snap", "db")
	_, err := os.Stat(path)
	return path, err == nil
}
