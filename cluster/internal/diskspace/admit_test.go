package diskspace

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/leader"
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
	var r ledger
	start := time.Now()
	r.setOwn(&Usage{Free: 250, Least: 100}, start) // 100 to spare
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
		if got := r.grant(step.bytes, start.Add(step.after)); got != step.want {
			t.Errorf("%d bytes after %v: %v, want %v", step.bytes, step.after, got, step.want)
		}
	}
	r.refund(30)
	if now := start.Add(5*grantLasts + 1); r.grant(31, now) || !r.grant(30, now) {
		t.Error("what was given back is not there again")
	}
}

// The smallest report of another node counts until it expires.
func TestSpareOfOthers(t *testing.T) {
	var r ledger
	now := time.Now()
	want := func(when time.Duration, want int64) {
		t.Helper()
		r.mu.Lock()
		defer r.mu.Unlock()
		if got := r.spareLocked(now.Add(when)); got != want {
			t.Errorf("%d bytes to spare, want %d", got, want)
		}
	}
	told := func(bytes int64) *int64 { return &bytes }
	r.setState(1)
	r.setOwn(&Usage{Free: 1050, Least: 100}, now)
	want(0, 500)
	r.setSpare("b", told(300), now)
	r.setSpare("c", told(400), now.Add(time.Second))
	want(0, 300)
	want(reportLasts, 400)
	want(reportLasts+time.Second, 500)
	if r.tight.Load() {
		t.Error("deletes are looked at although there is room for any")
	}
	r.setSpare("b", told(1), now)
	if !r.tight.Load() {
		t.Error("deletes are not looked at although a node has little room")
	}
	r.setSpare("b", nil, now)
	want(0, 400)
	if r.tight.Load() {
		t.Error("deletes are looked at because of a node that does not know its room")
	}
}

// elected is the Raft of a replica that leads but whose claim is not decided.
type elected struct {
	claims chan []byte
}

func (e elected) Leads() (term uint64, moved <-chan struct{}) { return 1, nil }

func (e elected) Propose(claim []byte) (leader.Proposal, error) {
	e.claims <- claim
	return undecided{}, nil
}

type undecided struct{}

func (undecided) ResultC() chan dragonboat.RequestResult { return nil }
func (undecided) Release()                               {}

// Commands that are not queued refund what they were granted.
func TestGrantsOfCommandsNotTaken(t *testing.T) {
	machine := measured{keyBytes: func(uint32, []byte, []byte) int64 { return 80 << 20 }}
	raft := elected{claims: make(chan []byte)}
	l, asLeader := new(ledger), leader.New(raft, machine, leader.Config{MaxOps: 3, MaxBytes: 1 << 20})
	l.setOwn(&Usage{Free: 250<<20 + 1, Least: 100 << 20}, time.Now())
	command := encoded(t, &logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("k")}}})
	if _, err := l.submit(asLeader, machine, nil, [][]byte{command}); !errors.Is(err, leader.ErrNotApplied) {
		t.Fatalf("a replica that does not lead takes a command: %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { asLeader.Run(ctx) })
	defer running.Wait()
	defer cancel()
	<-raft.claims
	places, err := l.submit(asLeader, machine, nil, [][]byte{command, command})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-places[0].Done():
		_, err := places[0].Outcome()
		t.Errorf("the first command is not taken: %v", err)
	default:
	}
	<-places[1].Done()
	if _, err := places[1].Outcome(); !errors.Is(err, api.ErrNoSpace) {
		t.Errorf("the second command: %v, want %v", err, api.ErrNoSpace)
	}
}
