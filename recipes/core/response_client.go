package core

import (
	"encoding/binary"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A record has up to 64 results, so that a batch with hundreds of requests of one
// client changes few records. A result above dedupeLargeBytes has its own record. A
// record above dedupeStaleBytes is rewritten without its stale results.
const (
	dedupeGroup      = 64
	dedupeLargeBytes = 512
	dedupeStaleBytes = 256
	dedupeTidyBytes  = 64 << 10

	// dedupeCachedGroups is the most records that forget looks up one by one.
	dedupeCachedGroups = 32
)

// dedupeClient is the stored state of a client while one of its commands is applied.
type dedupeClient struct {
	storagev1.DedupeClientRecord
	tx    Tx
	name  string
	key   []byte
	known bool
	// group is the record for the command's result.
	group struct{ key, record []byte }
}

func openDedupeClient(tx Tx, name string) *dedupeClient {
	c := &dedupeClient{tx: tx, name: name, key: dedupeClientKey(tx, name)}
	c.known = Load(tx, c.key, &c.DedupeClientRecord)
	return c
}

// save records the time of the client's last request. The timer is not moved with every
// request: when it fires, it is armed again if needed.
func (c *dedupeClient) save() {
	if !c.known {
		SetColdTimer(c.tx, c.tx.Clock()+dedupeIdle, timerDedupeClient, NameColumn(c.name))
	}
	c.SeenMs = int64(c.tx.Clock())
	Save(c.tx, c.key, &c.DedupeClientRecord)
}

func dedupeClientKey(r Reader, client string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.DedupeClient), client)
}

// dedupeGroupKey returns the key of the record for a sequence's result.
func dedupeGroupKey(r Reader, client string, sequence uint64) []byte {
	return keys.U64(keys.Name(keys.Prefix(r.Namespace(), keys.DedupeResults), client), sequence&^(dedupeGroup-1))
}

func (c *dedupeClient) groupKey(sequence uint64) []byte {
	return dedupeGroupKey(c.tx, c.name, sequence)
}

func (c *dedupeClient) resultsPrefix() []byte {
	return keys.Name(keys.Prefix(c.tx.Namespace(), keys.DedupeResults), c.name)
}

func dedupeLargeKey(r Reader, client string, sequence uint64) []byte {
	return keys.U64(keys.Name(keys.Prefix(r.Namespace(), keys.DedupeLarge), client), sequence)
}

func (c *dedupeClient) largeKey(sequence uint64) []byte {
	return dedupeLargeKey(c.tx, c.name, sequence)
}

// find returns the encoded result of a sequence, nil if there is none, as for nearly
// every request.
func (c *dedupeClient) find(sequence uint64) []byte {
	if c.group.key = c.groupKey(sequence); c.known { // the lookup would miss each cache, and each session begins with a new client
		c.group.record = c.tx.Get(c.group.key)
	}
	return resultIn(c.tx, c.group.record, c.name, sequence)
}

// resultIn returns the encoded result of a sequence, given the record of its group.
func resultIn(r Reader, record []byte, client string, sequence uint64) []byte {
	kept, found := keptIn(record, sequence%dedupeGroup)
	if found && kept.large {
		return r.Get(dedupeLargeKey(r, client, sequence))
	}
	return kept.result
}

// keep adds the result of a sequence that has none.
func (c *dedupeClient) keep(sequence uint64, result *logv1.Result) {
	record := c.group.record
	if len(record) > dedupeStaleBytes {
		record = c.tidy(c.group.key, record)
	}
	size := result.SizeVT()
	c.Stored++
	c.StoredBytes += uint64(size)
	if size > dedupeLargeBytes {
		c.tx.Set(c.largeKey(sequence), encodeKept(make([]byte, 0, size), size, result))
		record = appendKept(record, sequence, 0, true)
	} else {
		record = encodeKept(appendKept(record, sequence, size, false), size, result)
	}
	c.tx.Set(c.group.key, record)
}

// remove removes the result that find has found, so that keep can replace it.
func (c *dedupeClient) remove(sequence uint64) {
	c.group.record = c.without(c.group.key, c.group.record, func(s uint64) bool { return s == sequence })
}

// forget removes the results below a sequence, except those that share a record with
// later results.
func (c *dedupeClient) forget(below uint64) {
	if below <= c.DoneBelow {
		return
	}
	from, to := c.DoneBelow/dedupeGroup, below/dedupeGroup
	c.DoneBelow = below
	if to-from > dedupeCachedGroups {
		c.dropRange(from*dedupeGroup, c.groupKey(below))
	} else {
		for group := from; group < to; group++ { // these records are cached, and a scan would read the disk
			key := c.groupKey(group * dedupeGroup)
			c.dropGroup(key, c.tx.Get(key))
		}
	}
	if c.StoredBytes <= dedupeTidyBytes {
		return
	}
	key := c.groupKey(below)
	if record := c.tx.Get(key); record != nil {
		c.tx.Set(key, c.tidy(key, record))
	}
}

// drop removes the client.
func (c *dedupeClient) drop() {
	c.dropRange(c.DoneBelow, keys.After(c.resultsPrefix()))
	c.tx.Delete(c.key)
}

// dropRange removes the client's records from the record of a sequence up to the key end. No record precedes
// the record of DoneBelow, so a scan need not step over the tombstones there.
func (c *dedupeClient) dropRange(from uint64, end []byte) {
	var gone [][2][]byte
	c.tx.Scan(c.groupKey(from), end, func(key, record []byte) bool {
		gone = append(gone, [2][]byte{key, record})
		return true
	})
	for _, group := range gone {
		c.dropGroup(group[0], group[1])
	}
}

// dropGroup removes a record with its results. record is nil if there is none.
func (c *dedupeClient) dropGroup(key, record []byte) {
	for len(record) > 0 {
		var kept keptResult
		kept, record = nextKept(record)
		c.dropped(key, kept)
	}
	c.tx.Delete(key)
}

// tidy returns a record without its stale results.
func (c *dedupeClient) tidy(key, record []byte) []byte {
	if firstSequence(key) >= c.DoneBelow {
		return record
	}
	return c.without(key, record, func(sequence uint64) bool { return sequence < c.DoneBelow })
}

// without returns a record without the results of some sequences.
func (c *dedupeClient) without(key, record []byte, unwanted func(sequence uint64) bool) []byte {
	first := firstSequence(key)
	tidied := make([]byte, 0, len(record))
	for rest := record; len(rest) > 0; {
		from := rest
		var kept keptResult
		kept, rest = nextKept(rest)
		if unwanted(first + kept.slot) {
			c.dropped(key, kept)
			continue
		}
		tidied = append(tidied, from[:len(from)-len(rest)]...)
	}
	return tidied
}

// dropped updates the counters for a removed result, and deletes its own record if it
// has one.
func (c *dedupeClient) dropped(key []byte, kept keptResult) {
	size := len(kept.result)
	if kept.large {
		large := c.largeKey(firstSequence(key) + kept.slot)
		size = len(c.tx.Get(large))
		c.tx.Delete(large)
	}
	c.Stored--
	c.StoredBytes -= uint64(size)
}

// firstSequence returns the first sequence of a group, the last column of its key.
func firstSequence(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

// checkUser refuses a client name that another user has taken: the answers that are kept
// for it are not the caller's.
func (c *dedupeClient) checkUser() *logv1.Refusal {
	caller := c.tx.Caller().User
	switch {
	case caller == 0 || c.User == caller:
		return nil
	case c.User == 0:
		c.User = caller
		return nil
	}
	return Refuse(logv1.Reason_REASON_NOT_OWNER, "the requests of client %q are those of another user", c.name)
}
