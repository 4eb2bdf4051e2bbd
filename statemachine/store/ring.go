package store

import "encoding/binary"

const (
	// ringSegments is the number of segments of a ring. A record must fit into one.
	ringSegments = 8
	// indexBytes is what a record takes in the index of a ring.
	indexBytes = 16
)

// ring is a cache of records with CLOCK eviction. It keeps them in a few byte slices, because a
// map of strings would cost the garbage collector two pointers for each record in each cycle.
// It is not safe for concurrent use.
type ring struct {
	// segmentBytes limits a segment, including the index entries of its records.
	segmentBytes int
	// index finds a record by the hash of its key. A record evicts another with the same hash.
	index    map[uint32]ringPosition
	segments [ringSegments]segment
	// head is the segment to which records are added.
	head int
	// dropped is the last commit of any record that was evicted or too large to keep.
	dropped uint64
}

type segment struct {
	data    []byte
	records int
}

// ringPosition is an offset times ringSegments, plus the number of the segment.
type ringPosition uint32

// maxSegmentBytes is the largest offset that a ringPosition can hold.
const maxSegmentBytes = 1 << 32 / ringSegments

// slot is the bytes of one record in a segment: a header, the key, and space for the value.
type slot []byte

// The offsets of the fields of a slot.
const (
	slotSize, slotHash, slotKeyLen, slotValueLen, slotSince, slotFlags, slotKey = 0, 4, 8, 12, 16, 24, 25
)

// The flags of a slot.
const (
	slotAbsent = 1 << iota // the store has no such record
	slotUsed               // read or overwritten since the last eviction of its segment
	slotDead               // not in the index
)

func (s slot) field(at int) int       { return int(binary.LittleEndian.Uint32(s[at:])) }
func (s slot) setField(at, value int) { binary.LittleEndian.PutUint32(s[at:], uint32(value)) }
func (s slot) hash() uint32           { return binary.LittleEndian.Uint32(s[slotHash:]) }
func (s slot) since() uint64          { return binary.LittleEndian.Uint64(s[slotSince:]) }
func (s slot) hasKey(key string) bool { return string(s[slotKey:][:s.field(slotKeyLen)]) == key }

// value returns a copy of the value, or nil if the record is absent.
func (s slot) value() []byte {
	if s[slotFlags]&slotAbsent != 0 {
		return nil
	}
	return append([]byte{}, s.bytes()...)
}

// bytes returns the value in place.
func (s slot) bytes() []byte { return s[slotKey+s.field(slotKeyLen):][:s.field(slotValueLen)] }

func (s slot) setValue(value []byte, since uint64, flags byte) {
	if value == nil {
		flags |= slotAbsent
	}
	s[slotFlags] = flags
	s.setField(slotValueLen, len(value))
	binary.LittleEndian.PutUint64(s[slotSince:], since)
	copy(s[slotKey+s.field(slotKeyLen):], value)
}

func (s *segment) slot(offset int) slot {
	rest := slot(s.data[offset:])
	return rest[:rest.field(slotSize)]
}

// bytes returns what the segment counts against segmentBytes.
func (s *segment) bytes() int { return len(s.data) + s.records*indexBytes }

// find returns the slot with a hash, or nil.
func (r *ring) find(hash uint32) slot {
	at, ok := r.index[hash]
	if !ok {
		return nil
	}
	return r.segments[at%ringSegments].slot(int(at / ringSegments))
}

// use returns the slot of a key and marks it as used, or returns nil.
func (r *ring) use(hash uint32, key string) slot {
	s := r.find(hash)
	if s == nil || !s.hasKey(key) {
		return nil
	}
	s[slotFlags] |= slotUsed
	return s
}

// get returns a copy of a record's value, and the commit since which it is valid.
func (r *ring) get(hash uint32, key string) (value []byte, since uint64, known bool) {
	s := r.use(hash, key)
	if s == nil {
		return nil, 0, false
	}
	return s.value(), s.since(), true
}

// set replaces a record. If the new one is too large to keep, it only removes the old one.
func (r *ring) set(hash uint32, key string, value []byte, since uint64) {
	size := slotKey + len(key) + len(value)
	if s := r.find(hash); s != nil {
		if size <= len(s) && s.hasKey(key) {
			s.setValue(value, since, slotUsed)
			return
		}
		r.remove(hash)
	}
	size = (size + 7) &^ 7 // leaves space for a slightly longer version
	if size+indexBytes > r.segmentBytes {
		r.dropped = max(r.dropped, since)
		return
	}
	for r.segments[r.head].bytes()+size+indexBytes > r.segmentBytes {
		r.head = (r.head + 1) % ringSegments
		r.evict()
	}
	s := r.allocate(hash, size)
	s.setField(slotKeyLen, len(key))
	copy(s[slotKey:], key)
	s.setValue(value, since, 0)
}

// remove removes the record with a hash, if there is one.
func (r *ring) remove(hash uint32) {
	if s := r.find(hash); s != nil {
		s[slotFlags] = slotDead
		r.drop(s)
	}
}

// allocate adds a slot to the head and to the index.
func (r *ring) allocate(hash uint32, size int) slot {
	head := &r.segments[r.head]
	offset := len(head.data)
	if end := offset + size; end > cap(head.data) {
		capacity := r.segmentBytes
		if r.head == 0 { // a store with few records needs little memory
			capacity = min(2*end, capacity)
		}
		head.data = append(make([]byte, 0, capacity), head.data...)
	}
	head.data = head.data[:offset+size]
	head.records++
	if r.index == nil {
		r.index = make(map[uint32]ringPosition)
	}
	r.index[hash] = ringPosition(offset*ringSegments + r.head)
	s := slot(head.data[offset:])
	s.setField(slotSize, size)
	binary.LittleEndian.PutUint32(s[slotHash:], hash)
	return s
}

// evict removes the records of the head that were not used since the previous round.
func (r *ring) evict() {
	head := &r.segments[r.head]
	kept := 0
	head.records = 0
	for offset := 0; offset < len(head.data); {
		s := head.slot(offset)
		switch {
		case s[slotFlags]&slotUsed != 0:
			s[slotFlags] &^= slotUsed
			if kept != offset {
				r.index[s.hash()] = ringPosition(kept*ringSegments + r.head)
				copy(head.data[kept:], s)
			}
			kept += len(s)
			head.records++
		case s[slotFlags]&slotDead == 0:
			r.drop(s)
		}
		offset += len(s)
	}
	head.data = head.data[:kept]
}

// drop removes a slot from the index.
func (r *ring) drop(s slot) {
	r.dropped = max(r.dropped, s.since())
	delete(r.index, s.hash())
}

// clear removes all records and releases their memory.
func (r *ring) clear() { *r = ring{segmentBytes: r.segmentBytes} }
