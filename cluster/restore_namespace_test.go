package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/backup"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// in puts a command into another namespace.
func in(ns api.Namespace, command *logv1.Command) *logv1.Command {
	command.NamespaceId = ns.ID
	return command
}

// A backup of a namespace becomes another one of the running cluster, on all replicas, with keys
// that are larger than a log entry together. Nobody holds in it what they held at the time of the
// backup. Promises R2, R3
func TestRestoredNamespace(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a, b := r.nodes[0], r.nodes[1]
	propose := func(command *logv1.Command, where uint64) *logv1.Result {
		t.Helper()
		result, err := b.Propose(within(t), where, command)
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	propose(openLease(1), shard)
	token := propose(acquire(1, "m"), shard).GetAcquireMutex().GetToken()
	large := string(bytes.Repeat([]byte("x"), 600_000))
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		a.put(key, large)
	}
	a.put("k", "saved")
	var backup bytes.Buffer
	if err := a.Backups().BackupNamespace(within(t), "default", 0, &backup); err != nil {
		t.Fatal(err)
	}
	a.put("k", "later")

	// One that is cut off in the middle leaves nothing behind.
	ctx, cancel := context.WithCancel(within(t))
	half := io.MultiReader(bytes.NewReader(backup.Bytes()[:backup.Len()/2]), readerFunc(func([]byte) (int, error) {
		cancel()
		return 0, ctx.Err()
	}))
	if _, err := b.Backups().RestoreNamespace(ctx, "undo", 1000, half); err == nil {
		t.Error("half a backup is restored")
	}
	if _, err := a.Namespace(within(t), "undo"); err == nil {
		t.Error("half a backup left a namespace")
	}

	revision, err := b.Backups().RestoreNamespace(within(t), "undo", 1000, bytes.NewReader(backup.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	undo, err := a.Namespace(within(t), "undo")
	if err != nil {
		t.Fatal(err)
	}
	answer, err := a.Query(within(t), undo.Shard, api.ReadOptions{}, &queryv1.Query{
		NamespaceId: undo.ID, Body: &queryv1.Query_Range{Range: &logv1.Range{Key: []byte("k")}},
	})
	if err != nil || answer.GetRevision() != revision || string(answer.GetRange().GetKvs()[0].GetValue()) != "saved" {
		t.Errorf("%v, %v, want what was saved at %d", answer, err, revision)
	}
	if propose(in(undo, guarded("m", token)), undo.Shard).GetRefusal() == nil || propose(in(undo, release("m", token)), undo.Shard).GetRefusal() == nil {
		t.Error("the old holder passes for the current one")
	}
	propose(in(undo, openLease(2)), undo.Shard)
	if next := propose(in(undo, acquire(2, "m")), undo.Shard).GetAcquireMutex().GetToken(); next <= token+1000 {
		t.Errorf("token %d after %d", next, token)
	}
	_, hashes, err := a.Hash(within(t), undo.Shard)
	if err != nil || len(hashes) != 3 || hashes[0].Hash == "" || hashes[0].Hash != hashes[1].Hash || hashes[0].Hash != hashes[2].Hash {
		t.Errorf("hashes: %v, %v", hashes, err)
	}
	if _, err := b.Backups().RestoreNamespace(within(t), "undo", 1000, bytes.NewReader(backup.Bytes())); err == nil {
		t.Error("a namespace in use was replaced")
	}
}

// interleaved calls a function whenever its deadline is read, which each call to the cluster does first.
type interleaved struct {
	context.Context
	step func()
}

func (c interleaved) Deadline() (time.Time, bool) {
	c.step()
	return c.Context.Deadline()
}

// A failed restore keeps the namespace that it created if a client or another restore has written to it.
func TestFailedRestoreKeepsDataOfOthers(t *testing.T) {
	n := newRig(t, 1).nodes[0]
	n.put("k", "v")
	var backup bytes.Buffer
	if err := n.Backups().BackupNamespace(within(t), "default", 0, &backup); err != nil {
		t.Fatal(err)
	}
	read := func(ns api.Namespace) (*queryv1.Answer, error) {
		return n.Query(within(t), ns.Shard, api.ReadOptions{}, &queryv1.Query{
			NamespaceId: ns.ID, Body: &queryv1.Query_Range{Range: &logv1.Range{Key: []byte("k")}},
		})
	}
	for name, interfere := range map[string]func(api.Namespace) (done bool){
		"client": func(ns api.Namespace) bool {
			result, err := n.Propose(within(t), ns.Shard, in(ns, putCommand("k", "v")))
			return err == nil && result.GetRefusal() == nil
		},
		"restore": func(ns api.Namespace) bool {
			if answer, err := read(ns); err == nil && answer.GetRefusal() == nil {
				return false // the first restore has not begun
			}
			_, err := n.Backups().RestoreNamespace(within(t), ns.Name, 1, bytes.NewReader(backup.Bytes()))
			return err == nil
		},
	} {
		done := false
		ctx := interleaved{within(t), func() {
			if ns, err := n.Namespace(within(t), name); err == nil && !done {
				done = interfere(ns)
			}
		}}
		if _, err := n.Backups().RestoreNamespace(ctx, name, 1, bytes.NewReader(backup.Bytes())); err == nil || !done {
			t.Fatalf("%s: the restore returned %v, and was disturbed: %t", name, err, done)
		}
		ns, err := n.Namespace(within(t), name)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if answer, err := read(ns); err != nil || len(answer.GetRange().GetKvs()) != 1 {
			t.Errorf("%s: the namespace has %v: %v", name, answer, err)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(into []byte) (int, error) { return f(into) }

// A restore that would bring any node to a limit is rejected before it writes a record. Promise S6
func TestRestoreMustFit(t *testing.T) {
	testtier.Full(t)
	source := newRig(t, 1).nodes[0]
	for range 100 {
		job := &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: strings.Repeat("q", 250), Group: strings.Repeat("g", 250)}}
		if _, err := source.Propose(within(t), shard, &logv1.Command{NamespaceId: namespace, Body: job}); err != nil {
			t.Fatal(err)
		}
	}
	for range 8 {
		source.putRandom()
	}
	var file bytes.Buffer
	if err := source.Backups().BackupNamespace(within(t), "default", 0, &file); err != nil {
		t.Fatal(err)
	}
	for resource, limit := range map[string]func(*cluster.Config){
		"memory for state":  func(c *cluster.Config) { c.StateMemory = 32 << 10 },
		"the storage quota": func(c *cluster.Config) { c.Quota = 1 << 20 },
	} {
		r := newRig(t, 2, func(c *cluster.Config) {
			if c.Name == "b" {
				limit(c)
			}
		})
		for _, n := range r.nodes {
			_, err := n.Backups().RestoreNamespace(within(t), "copy", 1000, bytes.NewReader(file.Bytes()))
			if large, ok := errors.AsType[*api.FitError](err); !ok || large.Node != "b" || large.Resource != resource {
				t.Errorf("%s, through %s: %v", resource, n.Config.Name, err)
			}
			if _, err := n.Namespace(within(t), "copy"); err == nil {
				t.Error("the rejected restore left a namespace")
			}
		}
	}
}

// Promise S4.
func TestBackupOfALaterFormat(t *testing.T) {
	header := backup.Header{Shards: []uint64{api.SystemShard, shard}, Format: entry.Format + 1}
	file := func() *bytes.Reader {
		var out bytes.Buffer
		if err := backup.Write(&out, header, func(uint64, io.Writer) error { return nil }); err != nil {
			t.Fatal(err)
		}
		return bytes.NewReader(out.Bytes())
	}
	r := prepareRig(t, 1)
	if err := cluster.Restore(within(t), r.nodes[0].Config, file()); !errors.Is(err, backup.ErrVersion) {
		t.Errorf("a cluster restore: %v", err)
	}
	r.startAll(r.nodes...)
	header.Shards, header.Namespace = []uint64{shard}, &backup.Namespace{ID: namespace}
	wantRefusal(t, logv1.Reason_REASON_UNKNOWN_COMMAND, second(r.nodes[0].Backups().RestoreNamespace(within(t), "copy", 1000, file())))
}
