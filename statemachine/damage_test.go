package statemachine

import (
	"errors"
	"strings"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/mvcc"
	"github.com/conclavehq/conclave/statemachine/store"
)

// A record with a valid checksum that does not decode is damage. A panic would recur at every start. Promise S7
func TestMalformedRecordIsDamage(t *testing.T) {
	latest, _ := mvcc.LatestSpan(1, []byte("k"), nil)
	write := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("k")}}}
	for name, key := range map[string][]byte{"in apply": latest, "at a start": namespaceKey(1)} {
		t.Run(name, func(t *testing.T) {
			r := open(t, t.TempDir())
			r.must(write)
			forged := r.applier.db.NewBatch()
			forged.Set(key, []byte{0xff})
			next := batch(r.Applied()+1, r.Epoch(), r.Clock(), write)
			if err := errors.Join(forged.Commit(), r.Close()); err != nil {
				t.Fatal(err)
			}

			reason := ""
			m := New(Config{Shard: testShard, Dir: r.config.Dir, Store: store.Options{Damaged: func(why string) { reason = why }}})
			defer m.Close()
			_, err := m.Open(nil)
			if err == nil {
				_, err = m.Update([]dbsm.Entry{next})
			}
			if !errors.Is(err, store.ErrDamaged) || reason == "" {
				t.Errorf("the error is %v, and the reported reason %q", err, reason)
			}
		})
	}
}

// Other panics are not damage, because all replicas would have them. Promise S4
func TestUnknownEntryIsNotDamage(t *testing.T) {
	m := New(Config{Shard: testShard, Dir: t.TempDir(), Store: store.Options{Damaged: func(why string) { t.Error(why) }}})
	if _, err := m.Open(nil); err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	defer func() {
		if got, _ := recover().(string); !strings.Contains(got, "cannot be applied") {
			t.Errorf("the panic is %q", got)
		}
	}()
	_, _ = m.Update([]dbsm.Entry{{Index: 1, Cmd: []byte{0xff}}})
}
