package admission

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func deleted(key, rangeEnd string) *logv1.TxnOp {
	return &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte(key), RangeEnd: []byte(rangeEnd)}}}
}

func encoded(t *testing.T, command *logv1.Command) []byte {
	t.Helper()
	data, err := command.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// measured is a machine that only has the sizes of keys.
type measured struct {
	replica.Machine
	keyBytes func(namespace uint32, key, rangeEnd []byte) int64
}

func (m measured) Clock() int64 { return 0 }

func (m measured) KeyBytes(namespace uint32, key, rangeEnd []byte) int64 {
	return m.keyBytes(namespace, key, rangeEnd)
}

func nested(txn *logv1.Txn) *logv1.TxnOp { return &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: txn}} }

// Everything that a command may delete counts, in both branches, and no other keys are
// measured.
func TestWhatACommandMoves(t *testing.T) {
	var asked []string
	state := measured{keyBytes: func(namespace uint32, key, rangeEnd []byte) int64 {
		if namespace != 7 {
			t.Errorf("asked of namespace %d", namespace)
		}
		asked = append(asked, string(key)+"-"+string(rangeEnd))
		return 10
	}}
	imported := func(key string) *logv1.ImportedChange {
		return &logv1.ImportedChange{Change: &logv1.ImportedChange_Delete{Delete: &logv1.ImportedDelete{Key: []byte(key)}}}
	}
	for _, c := range []struct {
		command *logv1.Command
		want    []string
	}{
		{&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: deleted("a", "b").GetDeleteRange()}}, []string{"a-b"}},
		{&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{
			Success: []*logv1.TxnOp{deleted("a", ""), nested(&logv1.Txn{Failure: []*logv1.TxnOp{deleted("b", "c")}})},
			Failure: []*logv1.TxnOp{deleted("d", "\x00")},
		}}}, []string{"a-", "b-c", "d-\x00"}},
		{&logv1.Command{Body: &logv1.Command_ImportKeys{ImportKeys: &logv1.ImportKeys{Revisions: []*logv1.ImportedRevision{
			{Changes: []*logv1.ImportedChange{imported("a")}}, {Changes: []*logv1.ImportedChange{imported("b")}},
		}}}}, []string{"a-", "b-"}},
		{&logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("a")}}}, nil},
		{&logv1.Command{Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: 3}}}, nil},
		{&logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 3}}}, nil},
	} {
		c.command.NamespaceId, c.command.RequestId = 7, &logv1.RequestId{Client: "c", Sequence: 1}
		asked = nil
		if moved := movedBytes(state, encoded(t, c.command)); moved != int64(10*len(c.want)) || !slices.Equal(asked, c.want) {
			t.Errorf("%T: %d bytes of %q, want those of %q", c.command.GetBody(), moved, asked, c.want)
		}
	}
	if movedBytes(state, []byte{0xFF}) != 0 || movedBytes(state, nil) != 0 {
		t.Error("what cannot be read moves something")
	}
}

// A grant counts until the disks show the delete, and no longer.
func TestGrantsPass(t *testing.T) {
	var r spareGrants
	start := time.Now()
	for _, step := range []struct {
		after time.Duration
		bytes int64
		want  bool
	}{
		{0, 101, false},
		{0, 60, true},
		{0, 41, false},
		{grantLasts - 1, 40, true},
		{grantLasts, 1, false},
		{2*grantLasts - 1, 1, false},
		{2 * grantLasts, 100, true},
		{3*grantLasts + 1, 1, false},
		{5*grantLasts + 1, 100, true},
	} {
		if got := r.grant(step.bytes, 100, start.Add(step.after)); got != step.want {
			t.Errorf("%d bytes after %v: %v, want %v", step.bytes, step.after, got, step.want)
		}
	}
	r.refund(30)
	if now := start.Add(5*grantLasts + 1); r.grant(31, 100, now) || !r.grant(30, 100, now) {
		t.Error("what was given back is not there again")
	}
}

// Promise S5: results that are in flight at a limit cannot fill a disk.
func TestResultsNeedSpareSpace(t *testing.T) {
	r := newRig(t)
	r.disk = diskspace.Measurement{State: 1, Spare: new(int64(5 << 16))}
	ack := func(size int, client string) error {
		c := candidate{encoded: encode(t, fmt.Sprintf(`txn{success{ack_job{result:%q}}} request_id{client:%q}`, strings.Repeat("r", size), client))}
		return (&batch{gate: r.Gate, to: r, nodes: r.nodesOf(2)}).check(&c)
	}
	if err := errors.Join(ack(1<<16, "new"), ack(1<<16, "new")); err != nil || r.RejectsLarge() {
		t.Fatalf("results that fit: %v", err)
	}
	if err := ack(1<<16, "new"); !errors.Is(err, api.ErrOverloaded) || !r.RejectsLarge() {
		t.Errorf("a result that does not fit: %v", err)
	}
	if err := errors.Join(ack(smallWrite, "new"), ack(1<<16, "resent")); err != nil {
		t.Errorf("a small result and a retry: %v", err)
	}
}
