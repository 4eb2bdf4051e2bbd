package core

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// manyKeys is the number of a lease's keys from which it pays to check whether they form a range.
// It affects neither the state nor the result.
const manyKeys = 1000

// deleteAttached deletes the keys of a lease in key order, and returns their number. If there are many
// and no other key lies between them, it uses one range delete, which is faster.
func deleteAttached(tx Tx, leaseID int64) (deleted int64) {
	attached := AttachedKeys(tx, leaseID)
	if len(attached) >= manyKeys {
		from, to := attached[0], slices.Concat(attached[len(attached)-1], []byte{0})
		between, refusal := tx.Range(&logv1.Range{Key: from, RangeEnd: to, Limit: int64(len(attached)), KeysOnly: true, Uncounted: true})
		foreign := func(kv *logv1.KeyValue) bool { return kv.GetLeaseId() != leaseID }
		if refusal == nil && !between.GetMore() && !slices.ContainsFunc(between.GetKvs(), foreign) {
			return tx.DropKeys(from, to)
		}
	}
	return tx.DropEach(attached)
}

// AttachedKeys returns the keys attached to a lease, in order.
func AttachedKeys(r Reader, leaseID int64) [][]byte {
	var attached [][]byte
	ScanAttached(r, leaseID, func(key []byte) bool {
		attached = append(attached, key)
		return true
	})
	return attached
}

// ScanAttached visits the keys attached to a lease, in order, until visit returns false.
func ScanAttached(r Reader, leaseID int64, visit func(key []byte) bool) {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseKeys), leaseID)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool { return visit(key[len(prefix):]) })
}
