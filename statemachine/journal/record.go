package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/text/match"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// maxTextBytes is the size to which the texts of a record are cut.
const maxTextBytes = 256

// record is a record with its namespace.
type record struct {
	logv1.HistoryRecord
	namespace uint32
	card      logv1.Card
}

// each sets r to each record in the events of an entry. The recipes describe a hold or a term as if its holder had
// ended it, so the cause comes from the event that tells the holder otherwise, which precedes it.
func (r *record) each(events []*queryv1.Event, visit func(*record)) {
	var lost *queryv1.LostEvent
	var reasons map[int64]string
	for _, event := range events {
		if event.GetLost() != nil {
			lost = event.GetLost()
		}
		from := event.GetHistory()
		if from == nil {
			continue
		}
		r.copy(from)
		r.namespace, r.Revision = event.GetNamespaceId(), event.GetRevision()
		if r.Thing != logv1.Thing_THING_PARTITION && lost.GetName() == r.Name && lost.GetToken() == r.Token && lost.GetLeaseId() == r.LeaseId {
			r.Cause, r.Reason, r.Actor, r.User, r.Lost = lost.GetCause(), lost.GetReason(), lost.GetActor(), lost.GetUser(), true
			lost = nil
		}
		switch r.Cause {
		case core.CauseExpired:
			r.Lost = true
		case core.CauseClosed:
			if reasons == nil {
				reasons = LeaseReasons(events)
			}
			r.Reason = reasons[r.LeaseId]
			r.Lost = r.Reason != ""
		}
		r.Reason, r.Actor = short(r.Reason), short(r.Actor)
		visit(r)
	}
}

// LeaseReasons returns why the leases of some events have ended, except for those that their owners have closed.
func LeaseReasons(events []*queryv1.Event) map[int64]string {
	reasons := make(map[int64]string)
	for _, event := range events {
		if lease := event.GetLease(); leases.Revoked(lease.GetReason()) {
			reasons[lease.GetLeaseId()] = lease.GetReason()
		}
	}
	return reasons
}

// copy makes r a copy of a record without its holder's labels. It allocates nothing.
func (r *record) copy(from *logv1.HistoryRecord) {
	card := from.GetCard()
	r.card = logv1.Card{
		Identity: short(card.GetIdentity()), Host: short(card.GetHost()), Pid: card.GetPid(), Purpose: short(card.GetPurpose()),
		SinceMs: card.GetSinceMs(), WaitedMs: card.GetWaitedMs(), User: card.GetUser(),
	}
	r.HistoryRecord = logv1.HistoryRecord{
		Thing: from.Thing, Name: from.Name, AtMs: from.AtMs, Type: from.Type, Revision: from.Revision, Card: &r.card, LeaseId: from.LeaseId,
		Token: from.Token, Slot: from.Slot, InstanceId: from.InstanceId, Address: short(from.Address), Partitions: from.Partitions,
		Cause: from.Cause, Reason: from.Reason, Actor: from.Actor, User: from.User, Lost: from.Lost,
	}
}

func short(text string) string {
	if len(text) <= maxTextBytes {
		return text
	}
	return string(match.Preview([]byte(text), maxTextBytes)) + "…"
}

// An encoded record has these fields at fixed offsets, so that a query can skip it without decoding. The name and the
// other fields follow. See "The journal" in docs/contributing/disk-format.md.
const (
	marker      = "\xC7\x1A"
	checksumAt  = 2  // u32, of all that follows it
	sizeAt      = 6  // u16, of the whole record
	timeAt      = 8  // i64
	namespaceAt = 16 // u32
	thingAt     = 20 // u8
	nameSizeAt  = 21 // u16
	nameAt      = 23
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// batch is a sequence of encoded records.
type batch struct {
	data []byte
	// period is nil without records. It is replaced, never changed.
	period *logv1.Period
	// intact is set if one checksum has confirmed all of data, which is much faster than checking each record.
	intact bool
}

func (b *batch) add(r *record) {
	thing, name, at := r.Thing, r.Name, r.AtMs
	r.Thing, r.Name, r.AtMs = 0, "", 0
	size := nameAt + len(name) + r.SizeVT()
	b.data = slices.Grow(b.data, size)[:len(b.data)+size]
	e := b.data[len(b.data)-size:]
	copy(e, marker)
	binary.BigEndian.PutUint16(e[sizeAt:], uint16(size))
	binary.BigEndian.PutUint64(e[timeAt:], uint64(at))
	binary.BigEndian.PutUint32(e[namespaceAt:], r.namespace)
	e[thingAt] = byte(thing)
	binary.BigEndian.PutUint16(e[nameSizeAt:], uint16(len(name)))
	copy(e[nameAt:], name)
	_, _ = r.MarshalToSizedBufferVT(e) // it cannot fail
	binary.BigEndian.PutUint32(e[checksumAt:], crc32.Checksum(e[sizeAt:], castagnoli))
	r.Thing, r.Name, r.AtMs = thing, name, at
	b.period = widen(b.period, at)
}

// encoded is one record whose checksum is right.
type encoded []byte

func (e encoded) atMs() int64        { return int64(binary.BigEndian.Uint64(e[timeAt:])) }
func (e encoded) namespace() uint32  { return binary.BigEndian.Uint32(e[namespaceAt:]) }
func (e encoded) thing() logv1.Thing { return logv1.Thing(e[thingAt]) }
func (e encoded) name() []byte       { return e[nameAt:][:binary.BigEndian.Uint16(e[nameSizeAt:])] }

func (e encoded) decode() (*logv1.HistoryRecord, error) {
	r := &logv1.HistoryRecord{Thing: e.thing(), Name: string(e.name()), AtMs: e.atMs()}
	return r, r.UnmarshalVT(e[nameAt+len(r.Name):])
}

// scan visits the records of a batch, and returns the periods of those that are damaged.
func (b batch) scan(visit func(encoded)) (damaged periods) {
	if b.intact {
		for data := b.data; len(data) > 0; {
			size := binary.BigEndian.Uint16(data[sizeAt:])
			visit(data[:size])
			data = data[size:]
		}
		return nil
	}
	last, skipping := b.period.GetFromMs(), false
	for data := b.data; len(data) > 0; {
		e := first(data)
		if e == nil {
			next := bytes.Index(data[1:], []byte(marker))
			if skipping = true; next < 0 {
				break
			}
			data = data[1+next:]
			continue
		}
		if skipping {
			damaged, skipping = union(damaged, periods{{FromMs: min(last, e.atMs()), ToMs: max(last, e.atMs())}}), false
		}
		visit(e)
		last, data = e.atMs(), data[len(e):]
	}
	if skipping {
		damaged = union(damaged, periods{{FromMs: last, ToMs: b.period.GetToMs()}})
	}
	return damaged
}

// first returns the record at the beginning of data, or nil if that is damaged.
func first(data []byte) encoded {
	if len(data) < nameAt || string(data[:len(marker)]) != marker {
		return nil
	}
	size := int(binary.BigEndian.Uint16(data[sizeAt:]))
	if size > len(data) || size < nameAt+int(binary.BigEndian.Uint16(data[nameSizeAt:])) ||
		crc32.Checksum(data[sizeAt:size], castagnoli) != binary.BigEndian.Uint32(data[checksumAt:]) {
		return nil
	}
	return data[:size]
}
