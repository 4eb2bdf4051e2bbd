package store

import "encoding/binary"

// keyLogBytes is the size of each of the two generations of a keyLog: a few thousand keys.
const keyLogBytes = 128 << 10

// keyLog has copies of the keys that the latest commits wrote. The zero value is empty.
type keyLog struct {
	// When young is full, it replaces old.
	young, old keyLogPart
	// dropped is the last commit of which a key is no longer there.
	dropped uint64
}

type keyLogPart struct {
	// entries has the commit, the length and the bytes of each key.
	entries []byte
	last    uint64 // commit
}

// add adds a key of the latest commit.
func (l *keyLog) add(key string, commit uint64) {
	if len(key) > keyLogBytes/4 {
		l.dropped = commit
		return
	}
	if len(l.young.entries)+len(key) > keyLogBytes {
		l.dropped = max(l.dropped, l.old.last)
		l.old, l.young = l.young, keyLogPart{entries: l.old.entries[:0]}
	}
	entries := binary.LittleEndian.AppendUint64(l.young.entries, commit)
	entries = binary.LittleEndian.AppendUint16(entries, uint16(len(key)))
	l.young = keyLogPart{entries: append(entries, key...), last: commit}
}

// since calls visit for the keys of the commits after one, and returns false if it does not have
// all of them. A key is only valid until visit returns.
func (l *keyLog) since(commit uint64, visit func(key string)) bool {
	if l.dropped > commit {
		return false
	}
	for _, part := range [...]keyLogPart{l.old, l.young} {
		for rest := part.entries; part.last > commit && len(rest) > 0; {
			end := 10 + int(binary.LittleEndian.Uint16(rest[8:]))
			if binary.LittleEndian.Uint64(rest) > commit {
				visit(view(rest[10:end]))
			}
			rest = rest[end:]
		}
	}
	return true
}
