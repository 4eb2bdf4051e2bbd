package backup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Contents lists what a backup contains.
type Contents struct {
	// Namespaces is sorted by name.
	Namespaces   []Listed
	Users, Roles int
	// Sum is the beginning of the backup's checksum.
	Sum uint64
}

// Listed is a namespace in a backup.
type Listed struct {
	Namespace
	Shard              uint64
	Revision           int64
	Keys, Leases, Jobs int64
	// Incomplete reports that the backup lacks its data, because it was being created, restored or deleted.
	Incomplete bool
}

// Count reads the rest of a backup, and lists its contents.
func (r *Reader) Count() (Contents, error) {
	c := counter{index: make(map[keys.Namespace]int)}
	ns, shards := r.header.Namespace, r.header.Shards
	if ns != nil {
		if len(shards) != 1 {
			return Contents{}, fmt.Errorf("%w: a namespace is in %d shards", ErrDamaged, len(shards))
		}
		c.list(Listed{Namespace: *ns, Shard: shards[0]})
	}
	for {
		shard, in, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			c.Sum = binary.BigEndian.Uint64(r.stored)
			return c.Contents, nil
		case err != nil:
		case ns == nil && shard == shards[0]:
			err = eachRecord(in, func(key, value []byte) error { return c.addSystem(shards, key, value) })
		default:
			err = eachRecord(in, func(key, value []byte) error { return c.addData(shard, key, value) })
		}
		if err != nil {
			return Contents{}, err
		}
	}
}

// counter builds Contents from records.
type counter struct {
	Contents
	index map[keys.Namespace]int // into Namespaces
}

func (c *counter) list(ns Listed) {
	ns.Revision = firstRevision
	c.index[keys.Namespace(ns.ID)] = len(c.Namespaces)
	c.Namespaces = append(c.Namespaces, ns)
}

// addSystem counts a record of the system shard. saved has the shards of the backup.
func (c *counter) addSystem(saved []uint64, key, value []byte) error {
	switch keys.TableOf(key) {
	case keys.NamespaceRecord:
		var row storagev1.PlacementRecord
		name, _, err := keys.ReadName(key[keys.HeaderLen:])
		if err != nil || row.UnmarshalVT(value) != nil {
			return invalidRecord(key)
		}
		c.list(Listed{Shard: row.GetShardId(), Incomplete: !slices.Contains(saved, row.GetShardId()), Namespace: Namespace{
			Name: name, ID: row.GetId(), OwnShard: row.GetOwnShard(),
			MaxBytes: row.GetQuota().GetMaxBytes(), MaxWrites: row.GetQuota().GetMaxWrites(),
		}})
	case keys.RightsRecord: // follows the namespaces
		var rights storagev1.RightsRecord
		if rights.UnmarshalVT(value) != nil {
			return invalidRecord(key)
		}
		for i := range c.Namespaces {
			c.Namespaces[i].Protected = rights.GetEnabled()
		}
	case keys.UserRecord:
		c.Users++
	case keys.RoleRecord:
		c.Roles++
	}
	return nil
}

// addData counts a record of a data shard.
func (c *counter) addData(shard uint64, key, value []byte) error {
	id, isHead := ownerOf(key)
	i, listed := c.index[id]
	if !listed || c.Namespaces[i].Shard != shard {
		return nil
	}
	switch ns, table := &c.Namespaces[i], keys.TableOf(key); {
	case isHead:
		var head storagev1.NamespaceRecord
		if head.UnmarshalVT(value) != nil {
			return invalidRecord(key)
		}
		ns.Revision, ns.Incomplete = head.GetRevision(), head.GetDropped() || head.GetRestoration().GetUntilMs() != 0
	case table == keys.Latest:
		ns.Keys++
	case table == keys.Lease:
		ns.Leases++
	case table == keys.Job:
		ns.Jobs++
	}
	return nil
}

// WithoutOwner returns the value of a record, which is a copy. A session gets no owner: its user
// is one of another cluster.
func WithoutOwner(key, value []byte) []byte {
	var lease storagev1.LeaseRecord
	if keys.TableOf(key) == keys.Lease && lease.UnmarshalVT(value) == nil {
		lease.Owner = 0
		if without, err := lease.MarshalVT(); err == nil {
			return without
		}
	}
	return append([]byte(nil), value...)
}
