package boltfile

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/internal/format/archive"
)

// StorageVersion is the storage format of the files that Write makes. etcd rejects a later one
// than its own, so this is the earliest that it knows.
const StorageVersion = "3.6.0"

// commitEvery is how many records are written in a transaction, which is in memory.
const commitEvery = 10_000

// Header is what a file has besides keys and leases.
type Header struct {
	// Revision is where etcd continues. Everything before it counts as compacted.
	Revision int64
	Auth     etcdauth.State
}

// Write writes the keys and leases of a source to a new file. It needs disk space for twice
// the data beside the file.
func Write(ctx context.Context, path string, header Header, source archive.Source) (err error) {
	sorted, err := newScratch(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { err = both(err, sorted.close()) }()
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true, NoSync: true, NoGrowSync: true})
	if err != nil {
		return err
	}
	defer func() {
		if err = both(err, db.Close()); err != nil {
			err = both(err, os.Remove(path))
		}
	}()
	held, err := writeLeases(ctx, db, source)
	if err != nil {
		return err
	}
	if err := sortKeys(ctx, sorted, source); err != nil {
		return err
	}
	if err := writeKeys(ctx, db, sorted, held); err != nil {
		return err
	}
	return errors.Join(writeHeader(db, header), db.Sync())
}

// inOrder is a transaction that begins anew after every few records. They are appended, so
// pages are filled up.
type inOrder struct {
	db     *bolt.DB
	bucket []byte
	tx     *bolt.Tx
	to     *bolt.Bucket
	count  int
}

func (o *inOrder) put(key, value []byte) error {
	if o.tx == nil {
		tx, err := o.db.Begin(true)
		if err != nil {
			return err
		}
		bucket, err := tx.CreateBucketIfNotExists(o.bucket)
		if err != nil {
			return errors.Join(err, tx.Rollback())
		}
		bucket.FillPercent = 1
		o.tx, o.to = tx, bucket
	}
	if err := o.to.Put(key, value); err != nil {
		return err
	}
	if o.count++; o.count%commitEvery != 0 {
		return nil
	}
	return o.end(nil)
}

// end commits the transaction, or rolls it back after an error.
func (o *inOrder) end(err error) error {
	tx := o.tx
	switch o.tx = nil; {
	case tx == nil:
		return err
	case err != nil:
		return both(err, tx.Rollback())
	}
	return tx.Commit()
}

// writeLeases writes the leases and returns their ids.
func writeLeases(ctx context.Context, db *bolt.DB, source archive.Source) (held map[int64]bool, err error) {
	out := inOrder{db: db, bucket: leaseBucket}
	defer func() { err = out.end(err) }()
	held = make(map[int64]bool)
	var after int64
	for more := true; more; {
		var page []archive.Lease
		if page, more, err = source.Leases(ctx, after); err != nil {
			return nil, err
		}
		for _, lease := range page {
			if err := putLease(&out, lease.ID, lease.TTL); err != nil {
				return nil, err
			}
			held[lease.ID], after = true, lease.ID
		}
		more = more && len(page) > 0
	}
	return held, nil
}

// putLease writes a lease. etcd's have whole seconds.
func putLease(out *inOrder, id int64, ttl time.Duration) error {
	value, err := proto.Marshal(&leasepb.Lease{ID: id, TTL: max(1, int64((ttl+time.Second-1)/time.Second))})
	if err != nil {
		return err
	}
	return out.put(binary.BigEndian.AppendUint64(nil, uint64(id)), value)
}

// sortKeys sorts the keys by revision.
func sortKeys(ctx context.Context, into *scratch, source archive.Source) error {
	load := into.load(ctx)
	var from []byte
	for more := true; more; {
		page, rest, err := source.Keys(ctx, from)
		if err != nil {
			return err
		}
		for i := range page {
			k := &page[i]
			value, err := proto.Marshal(&mvccpb.KeyValue{
				Key: k.Key, Value: k.Value, CreateRevision: k.CreateRevision, ModRevision: k.ModRevision, Version: k.Version, Lease: k.Lease,
			})
			if err != nil {
				return err
			}
			if err := load.set(append(binary.BigEndian.AppendUint64(nil, uint64(k.ModRevision)), k.Key...), value); err != nil {
				return err
			}
			from = append(append(from[:0], k.Key...), 0)
		}
		more = rest && len(page) > 0
	}
	return load.flush(0)
}

// writeKeys writes the sorted keys, and leases of theirs that are not held any more: they end
// soon.
func writeKeys(ctx context.Context, db *bolt.DB, sorted *scratch, held map[int64]bool) (err error) {
	records, err := sorted.db.NewIterWithContext(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { err = both(err, records.Close()) }()
	out := inOrder{db: db, bucket: keyBucket}
	defer func() { err = out.end(err) }()
	orphans := map[int64]bool{}
	var last, within uint64
	for valid := records.First(); valid; valid = records.Next() {
		revision := binary.BigEndian.Uint64(records.Key())
		if within++; revision != last {
			last, within = revision, 0
		}
		value, err := records.ValueAndErr()
		if err != nil {
			return err
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return err
		}
		if kv.GetLease() != 0 && !held[kv.GetLease()] {
			orphans[kv.GetLease()] = true
		}
		key := append(binary.BigEndian.AppendUint64(nil, revision), '_')
		if err := out.put(binary.BigEndian.AppendUint64(key, within), append([]byte(nil), value...)); err != nil {
			return err
		}
	}
	if err := errors.Join(records.Error(), out.end(nil)); err != nil {
		return err
	}
	late := inOrder{db: db, bucket: leaseBucket}
	for id := range orphans {
		if err := putLease(&late, id, archive.OrphanTTL); err != nil {
			return late.end(err)
		}
	}
	return late.end(nil)
}

func writeHeader(db *bolt.DB, header Header) error {
	return db.Update(func(tx *bolt.Tx) error {
		for _, name := range allBuckets {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		meta := tx.Bucket(metaBucket)
		at := append(binary.BigEndian.AppendUint64(nil, uint64(header.Revision)), '_')
		at = binary.BigEndian.AppendUint64(at, 0)
		one := binary.BigEndian.AppendUint64(nil, 1)
		return errors.Join(
			meta.Put(scheduledCompact, at), meta.Put(finishedCompact, at),
			meta.Put(indexKey, one), meta.Put(termKey, one),
			meta.Put(storageVersionKey, []byte(StorageVersion)),
			writeAuth(tx, header.Auth),
		)
	})
}

// both returns the first error as it is if there is no second one.
func both(err, other error) error {
	if other == nil {
		return err
	}
	return errors.Join(err, other)
}
