package statemachine

import (
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// restorePart returns a part of a restoration of namespace 1.
func restorePart(attempt, part uint64, records ...*logv1.StoredRecord) *logv1.Command {
	return &logv1.Command{NamespaceId: 1, Body: &logv1.Command_RestoreNamespace{RestoreNamespace: &logv1.RestoreNamespace{
		Attempt: attempt, Part: part, Records: records,
	}}}
}

func restoreHead(attempt, part uint64, revision, clock int64) *logv1.Command {
	last := restorePart(attempt, part)
	last.GetRestoreNamespace().Head = &logv1.RestoredHead{Revision: revision, ClockMs: clock}
	return last
}

// recordsOf returns the records of namespace 1, in parts of one record.
func (r *replica) recordsOf() (parts []*logv1.StoredRecord) {
	r.t.Helper()
	view, err := r.view()
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = view.Close() }()
	prefix := keys.NamespacePrefix(1)
	view.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		parts = append(parts, &logv1.StoredRecord{Key: key[len(prefix):], Value: value})
		return true
	})
	return parts
}

// A namespace can be used once its last part is there, and goes on with the time that its
// records have. Parts that come twice change nothing, also across a restart.
func TestRestoreNamespace(t *testing.T) {
	from := open(t, t.TempDir())
	from.doAt(900_000, grantLease(5, 10_000), put("a", "1"), put("a", "2"), acquire("m", 5, 0))
	r := open(t, t.TempDir())
	r.doAt(1000, restorePart(7, 0))
	parts := from.recordsOf()
	for i, record := range parts {
		r.must(restorePart(7, uint64(i+1), record), restorePart(7, uint64(i+1)))
		if got := r.do(put("a", "early"))[0]; reason(got) != logv1.Reason_REASON_WRONG_STATE {
			t.Fatalf("a command after part %d got %v", i, got)
		}
		answer := r.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_Range{Range: &logv1.Range{Key: []byte("a")}}})
		if answer.GetRefusal().GetReason() != logv1.Reason_REASON_WRONG_STATE {
			t.Fatalf("a query after part %d got %v", i, answer)
		}
		if i == len(parts)/2 {
			r = r.reopen()
		}
	}
	end := restoreHead(7, uint64(len(parts)+1), 4, 900_000)
	r.must(end, end)
	r = r.reopen()
	if r.get("a") != "2" {
		t.Errorf("a is %q", r.get("a"))
	}
	if due, ok := r.NextDue(); !ok || due != 11_000 {
		t.Errorf("the session ends at %d, %v, want 11000", due, ok)
	}
	r.doAt(10_999, expire())
	if got := r.do(acquire("m", 5, 0))[0]; reason(got) != logv1.Reason_REASON_ALREADY_HELD {
		t.Errorf("the holder got %v", got)
	}
	r.doAt(11_000, expire())
	if got := r.do(acquire("m", 5, 0))[0]; reason(got) != logv1.Reason_REASON_LEASE_NOT_FOUND {
		t.Errorf("after its session, the holder got %v", got)
	}
	if got := r.do(restorePart(8, 0))[0]; reason(got) != logv1.Reason_REASON_NAMESPACE_NOT_EMPTY {
		t.Errorf("a restoration into a namespace in use got %v", got)
	}
}

// What is not finished goes away: by another attempt, by itself, or when it is given up.
func TestUnfinishedRestoration(t *testing.T) {
	record := &logv1.StoredRecord{Key: append([]byte{byte(keys.Latest)}, 'k'), Value: []byte{1, 2, 2, 1, 0, 'v'}}
	r := open(t, t.TempDir())
	r.must(restorePart(1, 0), restorePart(1, 1, record), restorePart(2, 0))
	for _, late := range []*logv1.Command{restorePart(1, 2), restorePart(2, 2)} {
		if got := r.do(late)[0]; reason(got) != logv1.Reason_REASON_WRONG_STATE {
			t.Errorf("part %v got %v", late, got)
		}
	}
	r.must(restorePart(2, 1, record))
	due, ok := r.NextDue()
	if !ok || due != restorationPatience {
		t.Errorf("it is given up at %d, %v", due, ok)
	}
	r.doAt(due-1, expire())
	if got := r.do(put("a", "1"))[0]; reason(got) != logv1.Reason_REASON_WRONG_STATE {
		t.Errorf("before its time, a command got %v", got)
	}
	r.doAt(due, expire())
	r.must(put("a", "1"))
	if r.get("k") != "" || r.get("a") != "1" {
		t.Errorf("k is %q, a is %q", r.get("k"), r.get("a"))
	}

	other := open(t, t.TempDir())
	abandon := restorePart(3, 0)
	abandon.GetRestoreNamespace().Abandon = true
	other.must(restorePart(3, 0), restorePart(3, 1, record), abandon, abandon, put("a", "1"))
	if other.get("k") != "" {
		t.Error("what was given up is there")
	}
}
