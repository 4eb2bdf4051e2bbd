package boltfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ErrInUse means that a running etcd has locked a file.
var ErrInUse = errors.New("in use")

// Meta is what a database says about the cluster that wrote it.
type Meta struct {
	// Index is the last entry of etcd's log that was applied to the file, and Term is its term.
	// etcd 3.4 does not store the term.
	Index, Term uint64
	// ClusterVersion is like "3.5.0". StorageVersion is set by etcd 3.6 and later.
	ClusterVersion, StorageVersion string
	// Members are sorted by ID. Before etcd 3.6, they may include members of the past.
	Members []Member
	// Removed are the IDs of former members.
	Removed []uint64
}

// Member is a member of an etcd cluster, with the JSON names that etcd stores.
type Member struct {
	ID uint64 `json:"id"`
	// Name is empty if the member was added and has never started.
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Learner  bool     `json:"isLearner"`
}

// Hold calls use with the metadata of a file. No etcd can start on the file until use returns.
func Hold(path string, use func(Meta) error) error {
	return view(path, func(tx *bolt.Tx) error {
		meta, err := readMeta(tx)
		if err != nil {
			return err
		}
		return use(meta)
	})
}

// view opens a file read-only and calls read in a transaction.
func view(path string, read func(*bolt.Tx) error) (err error) {
	defer func() {
		// The library trusts the file: invalid pages panic, and pages beyond its end are a fault.
		if recover() != nil {
			err = fmt.Errorf("%w: invalid pages; the file was truncated or modified", ErrDamaged)
		}
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	db, err := bolt.Open(path, 0, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%s is %w: stop that etcd first, or save a snapshot of it with etcdctl", path, ErrInUse)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrNotExist):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	defer func() { err = both(err, db.Close()) }()
	return db.View(read)
}

func readMeta(tx *bolt.Tx) (Meta, error) {
	meta := Meta{
		Index: number(tx, metaBucket, indexKey), Term: number(tx, metaBucket, termKey),
		ClusterVersion: string(get(tx, clusterBucket, clusterVersionKey)),
		StorageVersion: string(get(tx, metaBucket, storageVersionKey)),
	}
	err := each(tx, membersBucket, func(_, value []byte) error {
		var member Member
		err := json.Unmarshal(value, &member)
		meta.Members = append(meta.Members, member)
		return err
	})
	if err != nil {
		return Meta{}, err
	}
	slices.SortFunc(meta.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	err = each(tx, removedBucket, func(key, _ []byte) error {
		id, err := strconv.ParseUint(string(key), 16, 64)
		meta.Removed = append(meta.Removed, id)
		return err
	})
	return meta, err
}

// get returns a value, or nil if it or its bucket is missing.
func get(tx *bolt.Tx, bucket, key []byte) []byte {
	if b := tx.Bucket(bucket); b != nil {
		return b.Get(key)
	}
	return nil
}

// number returns the integer at the start of a value, or 0.
func number(tx *bolt.Tx, bucket, key []byte) uint64 {
	if value := get(tx, bucket, key); len(value) >= 8 {
		return binary.BigEndian.Uint64(value)
	}
	return 0
}

// each decodes the records of a bucket, which may be missing.
func each(tx *bolt.Tx, bucket []byte, decode func(key, value []byte) error) error {
	b := tx.Bucket(bucket)
	if b == nil {
		return nil
	}
	var last []byte
	return b.ForEach(func(key, value []byte) error {
		// Pages that lead back to each other would never end.
		if last != nil && bytes.Compare(key, last) <= 0 || decode(key, value) != nil {
			return fmt.Errorf("%w: invalid record %x in the bucket %s", ErrDamaged, key, bucket)
		}
		last = key
		return nil
	})
}

// The buckets of a database.
var (
	keyBucket     = []byte("key")
	leaseBucket   = []byte("lease")
	metaBucket    = []byte("meta")
	clusterBucket = []byte("cluster")
	membersBucket = []byte("members")
	removedBucket = []byte("members_removed")
	authBucket    = []byte("auth")
	usersBucket   = []byte("authUsers")
	rolesBucket   = []byte("authRoles")

	// allBuckets must exist. etcdutl fills those about the cluster.
	allBuckets = [][]byte{
		keyBucket, leaseBucket, metaBucket, clusterBucket, membersBucket, removedBucket, authBucket, usersBucket, rolesBucket, []byte("alarm"),
	}
)

// The keys in the buckets meta, cluster and auth.
var (
	scheduledCompact  = []byte("scheduledCompactRev")
	finishedCompact   = []byte("finishedCompactRev")
	indexKey          = []byte("consistent_index")
	termKey           = []byte("term")
	storageVersionKey = []byte("storageVersion")
	clusterVersionKey = []byte("clusterVersion")
	authEnabledKey    = []byte("authEnabled")
	authRevisionKey   = []byte("authRevision")
)
