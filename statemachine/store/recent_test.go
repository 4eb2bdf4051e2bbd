package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// testRoom is half the size of a shard.
const testRoom = 1 << 20

var everything = []keyRange{{from: string(keys.Prefix(1, keys.Meta)), to: string(keys.Prefix(2, keys.Meta))}}

func recentKey(table keys.Table, n int) string {
	return string(append(keys.Prefix(1, table), fmt.Sprint(n)...))
}

// Recently written records are known, within the limit, and never in an old version.
func TestRecent(t *testing.T) {
	r := newRecent(2 * testRoom * recentShards)
	known := func(table keys.Table, n int) bool {
		_, known := r.get(recentKey(table, n), newest)
		return known
	}
	r.put(recentKey(keys.Latest, 1), []byte("old"), 1)
	r.put(recentKey(keys.History, 1), []byte("history"), 1)
	r.put(recentKey(keys.JobBody, 2), make([]byte, testRoom/2), 1)
	if known(keys.History, 1) {
		t.Error("a record that is never read is kept")
	}
	if known(keys.JobBody, 2) {
		t.Error("a record that is as large as half of all room is kept")
	}
	r.put(recentKey(keys.Latest, 1), nil, 2)
	if value, known := r.get(recentKey(keys.Latest, 1), newest); !known || value != nil {
		t.Errorf("a deleted record is %q, %v", value, known)
	}
	for n := 3; n < 20*recentShards; n++ {
		r.put(recentKey(keys.JobBody, n), make([]byte, testRoom/5), 3)
		known(keys.Latest, 1)
	}
	if !known(keys.Latest, 1) {
		t.Error("a record that is read all the time is forgotten")
	}
	if known(keys.JobBody, 3) {
		t.Error("nothing is forgotten")
	}
	for i := range r.shards {
		if s := &r.shards[i].records; ringBytes(s) > 2*testRoom || len(s.index) > 12 {
			t.Errorf("shard %d has %d bytes and %d records", i, ringBytes(s), len(s.index))
		}
	}
	revisions := keys.Prefix(1, keys.Revisions)
	r.forget([]keyRange{{from: string(revisions), to: string(keys.After(revisions))}}, 4)
	if !known(keys.Latest, 1) {
		t.Error("the end of records that are not kept has forgotten others")
	}
	latest := keys.Prefix(1, keys.Latest)
	r.forget([]keyRange{{from: string(latest), to: string(keys.After(latest))}}, 5)
	if known(keys.Latest, 1) {
		t.Error("a record is known although its table is emptied")
	}
	r.put(recentKey(keys.Latest, 1), []byte("again"), 6)
	r.forget(everything, 7)
	if known(keys.Latest, 1) {
		t.Error("a record is known although everything is forgotten")
	}
}

// A record read by a view is only kept if there can be no newer version, and views of
// an older moment do not get it.
func TestRecentMoments(t *testing.T) {
	key := recentKey(keys.Latest, 1)
	for name, test := range map[string]struct {
		does func(r *recent)
		at   uint64
		want string
	}{
		"read at the same moment":          {func(r *recent) { r.offer(key, []byte("read"), 5) }, 5, "read"},
		"read later":                       {func(r *recent) { r.offer(key, []byte("read"), 5) }, 4, "unknown"},
		"written later":                    {func(r *recent) { r.put(key, []byte("new"), 5) }, 4, "unknown"},
		"read before and written":          {func(r *recent) { r.offer(key, []byte("read"), 4); r.put(key, []byte("new"), 5) }, 9, "new"},
		"written, and read before":         {func(r *recent) { r.put(key, []byte("new"), 5); r.offer(key, []byte("read"), 4) }, 9, "new"},
		"written too large, read before":   {func(r *recent) { r.put(key, make([]byte, testRoom), 5); r.offer(key, []byte("read"), 4) }, 9, "unknown"},
		"everything changed, read before":  {func(r *recent) { r.forget(everything, 5); r.offer(key, []byte("read"), 4) }, 9, "unknown"},
		"everything changed, read after":   {func(r *recent) { r.forget(everything, 5); r.offer(key, []byte("read"), 5) }, 9, "read"},
		"something large took its place":   {func(r *recent) { r.offer(key, []byte("read"), 4); r.put(key, make([]byte, testRoom), 5) }, 9, "unknown"},
		"written again with a large value": {func(r *recent) { r.put(key, []byte("a"), 4); r.put(key, make([]byte, testRoom), 5) }, 3, "unknown"},
	} {
		r := newRecent(2 * testRoom * recentShards)
		test.does(r)
		got := "unknown"
		if value, known := r.get(key, test.at); known {
			got = string(value)
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

// Each view sees one moment while commits continue: keys that are always written
// together are equal, and no view is older than an earlier one.
func TestViewsOfOneMoment(t *testing.T) {
	db, err := Open(t.TempDir(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	const spread, commits = 40, 3000
	key := func(n int) []byte { return []byte(recentKey(keys.Latest, n)) }
	var readers sync.WaitGroup
	done := make(chan struct{})
	for seed := range uint64(3) {
		readers.Go(func() { watchMoments(t, db, key, spread, rand.New(rand.NewPCG(seed, 0)), done) })
	}
	for round := range uint64(commits) {
		b := db.NewBatch()
		if round%97 == 0 {
			b.DeletePrefix(keys.Prefix(1, keys.Latest))
		}
		for n := range spread {
			b.Set(key(n), binary.BigEndian.AppendUint64(nil, round+1))
		}
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	close(done)
	readers.Wait()
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// watchMoments reads two keys at a time, in views, until done.
func watchMoments(t *testing.T, db *DB, key func(int) []byte, spread int, random *rand.Rand, done <-chan struct{}) {
	last := uint64(0)
	for {
		select {
		case <-done:
			return
		default:
		}
		view, err := db.View()
		if err != nil {
			t.Error(err)
			return
		}
		read := func() uint64 {
			value := view.Get(key(random.IntN(spread)))
			if value == nil {
				return 0
			}
			return binary.BigEndian.Uint64(value)
		}
		one, other := read(), read()
		if err := view.Close(); err != nil {
			t.Error(err)
		}
		if one != other || one < last {
			t.Errorf("a view has %d and %d after %d", one, other, last)
			return
		}
		last = one
	}
}

// A read may pass a commit that is on its way into Pebble only if the cache has all of that commit's changes.
func TestRecentKnowsWhenItLacksAChange(t *testing.T) {
	key := func(table keys.Table, n int) string { return string(keys.U64(keys.Prefix(1, table), uint64(n))) }
	for name, commit := range map[string]func(r *recent) (changed string){
		"evicted": func(r *recent) string {
			for n := range 10_000 {
				r.put(key(keys.Queue, n), []byte("v"), 2)
			}
			return key(keys.Queue, 0)
		},
		"too large":  func(r *recent) string { r.put(key(keys.Queue, 0), make([]byte, 1<<20), 2); return key(keys.Queue, 0) },
		"deleted":    func(r *recent) string { r.put(key(keys.Job, 0), nil, 2); return key(keys.Job, 0) },
		"not cached": func(r *recent) string { r.put(key(keys.JobEnd, 0), []byte("v"), 2); return key(keys.JobEnd, 0) },
		"in a range": func(r *recent) string { r.forget([]keyRange{{"\x00", "\xff"}}, 2); return key(keys.Queue, 0) },
	} {
		r := newRecent(64 << 10)
		changed := commit(r)
		if _, known := r.get(changed, newest); known || !r.mayLack(changed, 2) {
			t.Errorf("%s: known is %t, and mayLack %t", name, known, r.mayLack(changed, 2))
		}
		if r.mayLack(key(keys.Queue, 0), 3) {
			t.Errorf("%s: a commit without changes may be lacking", name)
		}
	}
}

func TestLargeValuesEnterRecentOnlyWhenRead(t *testing.T) {
	r, key, large := newRecent(testRoom*recentShards), recentKey(keys.Latest, 1), make([]byte, separateBytes)
	r.put(key, []byte("small"), 1)
	r.put(key, large, 2)
	r.offer(key, []byte("small"), 1)
	if value, known := r.get(key, newest); known {
		t.Errorf("after a large value was written, the cache has one of %d bytes", len(value))
	}
	if !r.mayLack(key, 2) {
		t.Error("a reader would not wait for the commit with the large value")
	}
	r.offer(key, large, 2)
	if value, _ := r.get(key, newest); len(value) != len(large) {
		t.Errorf("after the large value was read, the cache has one of %d bytes", len(value))
	}
}
