package journal

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const testShard = 2

// rig is a journal with a manual clock, and the log of its shard.
type rig struct {
	testing.TB
	*Journal
	opts    Options
	now     time.Time
	log     []Entry
	lowDisk bool
}

func newRig(t testing.TB) *rig {
	r := &rig{TB: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	r.opts = Options{
		Dir: filepath.Join(t.TempDir(), "journal"), Cluster: 1, Retention: week, Now: func() time.Time { return r.now },
		LowOnDisk: func() bool { return r.lowDisk }, Leads: func(uint64) bool { return true }, Namespace: func(uint32) string { return "shop" },
	}
	r.restart(0)
	return r
}

// restart opens the journal as after a crash, with a state that has the entries up to an index, and replays the others.
func (r *rig) restart(index int) {
	r.Journal = Open(r.opts)
	r.Begin(testShard, uint64(index))
	r.Add(testShard, r.log[index:], 0)
}

// end commits the end of a hold that has lasted a second, and was lost if there is a cause.
func (r *rig) end(name, cause string, waitedMs int64) {
	n := int64(len(r.log) + 1)
	card := &logv1.Card{Identity: fmt.Sprint("worker-", n%7), Host: "host.example.com", Pid: 4711, SinceMs: r.now.UnixMilli() - 1000, WaitedMs: waitedMs}
	var events []*queryv1.Event
	if cause != "" {
		events = append(events, &queryv1.Event{Body: &queryv1.Event_Lost{Lost: &queryv1.LostEvent{Name: name, Token: n, LeaseId: 9, Cause: cause, Reason: "it hangs"}}})
	}
	events = append(events, &queryv1.Event{NamespaceId: 1, Revision: n, Body: &queryv1.Event_History{History: &logv1.HistoryRecord{
		Type: logv1.HistoryRecord_TYPE_ENDED, Thing: logv1.Thing_THING_MUTEX, Name: name, Token: n, LeaseId: 9, Card: card, Cause: "released", AtMs: r.now.UnixMilli(),
	}}})
	entry := Entry{Index: uint64(n), WallMS: r.now.UnixMilli(), Events: events}
	r.Add(testShard, []Entry{entry}, 0)
	if len(r.log) > 1000 {
		entry.Events = nil // no test replays these
	}
	r.log = append(r.log, entry)
}

// pass lets time pass, and writes.
func (r *rig) pass(d time.Duration) {
	r.now = r.now.Add(d)
	r.flush(false)
}

func (r *rig) ask(q *queryv1.GetHistory) *queryv1.GetHistoryResult {
	r.Helper()
	if q.Limit == 0 {
		q.Limit = 1000
	}
	if q.SinceMs == 0 {
		q.SinceMs = r.now.Add(-week).UnixMilli() + 1
	}
	result, err := r.Query(context.Background(), testShard, 1, q, nil)
	if err != nil {
		r.Fatal(err)
	}
	return result
}

func tokens(result *queryv1.GetHistoryResult) (all []int64) {
	for _, record := range result.Records {
		all = append(all, record.Token)
	}
	return all
}

// expect requires the tokens of all records, and for the others a gap.
func (r *rig) expect(want ...int64) {
	r.Helper()
	result := r.ask(&queryv1.GetHistory{})
	if got := tokens(result); !slices.Equal(got, want) {
		r.Fatalf("the tokens are %v, want %v", got, want)
	}
	for _, entry := range r.log {
		if !slices.Contains(want, int64(entry.Index)) && !contains(result.Gaps, entry.WallMS) {
			r.Fatalf("record %d is missing, and the gaps are %v", entry.Index, result.Gaps)
		}
	}
	if len(want) == len(r.log) && len(result.Gaps) > 0 {
		r.Fatalf("nothing is missing, and the gaps are %v", result.Gaps)
	}
}

func (r *rig) ends(n int) {
	for range n {
		r.end("m", "", 0)
		r.pass(time.Minute)
	}
}

func TestFilesHaveTheirChecksum(t *testing.T) {
	r := newRig(t)
	r.ends(2)
	r.restart(2)
	r.ends(1)
	if records := r.read(r.stored.Classes[holds].Segments[0], new([]byte)); !records.intact {
		t.Error("a query checks each record of an undamaged file")
	}
}

// Promise R15.
func TestCrashesLeaveNoDuplicates(t *testing.T) {
	r := newRig(t)
	r.ends(2)
	r.end("m", "", 0) // only in memory
	r.expect(3, 2, 1)
	r.restart(1)
	r.expect(3, 2, 1)

	manifest, err := os.ReadFile(filepath.Join(r.opts.Dir, manifestName))
	r.pass(time.Minute)
	if err != nil || os.WriteFile(filepath.Join(r.opts.Dir, manifestName), manifest, 0o600) != nil { // a crash before it was replaced
		t.Fatal(err)
	}
	r.restart(0)
	r.ends(1)
	r.expect(4, 3, 2, 1)
}

// Promise R15.
func TestWhatIsLostIsAGap(t *testing.T) {
	for name, lose := range map[string]func(*rig){
		"a snapshot": func(r *rig) {
			r.end("m", "", 0)
			r.now = r.now.Add(time.Second)
			r.restart(3)
			r.pass(time.Minute)
		},
		"a low disk": func(r *rig) {
			r.lowDisk = true
			r.ends(1)
			r.lowDisk = false
		},
		"damage": func(r *rig) {
			r.ends(1)
			path := filepath.Join(r.opts.Dir, "1")
			data, err := os.ReadFile(path)
			if data[len(data)-5]++; err != nil || os.WriteFile(path, data, 0o600) != nil {
				r.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.ends(2)
			lose(r)
			r.ends(1)
			r.expect(4, 2, 1)
			r.restart(4)
			r.expect(4, 2, 1)
		})
	}
}

func TestAJournalThatCannotBeUsedBeginsAgain(t *testing.T) {
	for name, spoil := range map[string]func(*rig) error{
		"a damaged manifest": func(r *rig) error {
			return os.WriteFile(filepath.Join(r.opts.Dir, manifestName), []byte("garbage"), 0o600)
		},
		"a missing file":  func(r *rig) error { return os.Remove(filepath.Join(r.opts.Dir, "1")) },
		"another cluster": func(r *rig) error { r.opts.Cluster++; return nil },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.ends(2)
			if err := spoil(r); err != nil {
				t.Fatal(err)
			}
			r.restart(2)
			r.pass(time.Minute)
			r.ends(1)
			r.expect(3)
		})
	}
}

func TestRetention(t *testing.T) {
	r := newRig(t)
	r.ends(1)
	r.pass(6 * 24 * time.Hour)
	r.ends(1)
	r.pass(2 * 24 * time.Hour)
	result := r.ask(&queryv1.GetHistory{SinceMs: 1})
	if files, _ := os.ReadDir(r.opts.Dir); len(files) != 2 || !slices.Equal(tokens(result), []int64{2}) || !contains(result.Gaps, r.log[0].WallMS) {
		t.Errorf("the files are %v, and the result is %v", files, result)
	}
	r.opts.Retention = 0
	r.restart(2)
	r.end("m", "", 0)
	r.Close()
	if _, err := os.Stat(r.opts.Dir); err == nil || !contains(r.ask(&queryv1.GetHistory{}).Gaps, r.now.UnixMilli()) {
		t.Error("a disabled journal has a directory, or no gap")
	}
}

func TestEntriesWithoutRecordsWriteNothing(t *testing.T) {
	r := newRig(t)
	r.Add(testShard, []Entry{{Index: 1, WallMS: r.now.UnixMilli()}}, 0)
	r.pass(time.Hour)
	if _, err := os.Stat(r.opts.Dir); err == nil {
		t.Fatal("it has written")
	}
	r.Add(testShard, []Entry{{Index: 2, WallMS: r.now.UnixMilli()}}, 1) // the state is durable
	r.pass(time.Hour)
	r.Journal = Open(r.opts)
	r.Begin(testShard, 2)
	r.expect()
}

// flood adds minutes with a busy lock, ever new names and a quiet lock.
func (r *rig) flood(minutes int) {
	for range minutes {
		for i := range 15_000 {
			r.end("busy", "", 2)
			r.end(fmt.Sprintf("invoice-%c/%d", 'a'+i%18, len(r.log)), "", 0)
			if i%1000 == 999 {
				r.pass(4 * time.Second)
			}
		}
		r.end("quiet", "", 5)
	}
	r.pass(time.Minute)
}

func (r *rig) size() (bytes int64) {
	files, _ := os.ReadDir(r.opts.Dir)
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func TestAFloodEvictsOnlyItself(t *testing.T) {
	const minutes = 18
	r := newRig(t)
	r.end("busy", "broken", 0)
	r.flood(minutes)
	if size := r.size(); size > shareBytes+segmentBytes || r.stored.Classes[excess].EvictedMs == 0 {
		t.Errorf("it has %d bytes, and has evicted up to %d", size, r.stored.Classes[excess].EvictedMs)
	}
	quiet := r.ask(&queryv1.GetHistory{Names: []string{"quiet"}})
	if len(quiet.Records) != minutes || len(quiet.Gaps) > 0 || !contains(quiet.Summarized, r.log[100].WallMS) {
		t.Errorf("the quiet lock has %d records, the gaps %v and the summarized periods %v", len(quiet.Records), quiet.Gaps, quiet.Summarized)
	}
	if lost := r.ask(&queryv1.GetHistory{Lost: true}); len(lost.Records) != 1 || lost.Records[0].Reason != "it hangs" || len(lost.Summarized) > 0 {
		t.Errorf("the losses are %v", lost)
	}
	early := r.log[100].WallMS
	if at := r.ask(&queryv1.GetHistory{Names: []string{"busy"}, SinceMs: early + 7500, UntilMs: early + 7500}); len(at.Records) != 1 || !at.Records[0].Tally.GetSeveralHolders() {
		t.Errorf("at an early time, the busy lock has %v", at)
	}
	contended := r.ask(&queryv1.GetHistory{Form: queryv1.GetHistory_FORM_CONTENTION}).Records
	if len(contended) != 2 || contended[0].Name != "busy" || contended[0].Tally.WaitedMs != 2*15_000*minutes || contended[1].Tally.Count != minutes {
		t.Errorf("the contended locks are %v", contended)
	}
	if names := r.ask(&queryv1.GetHistory{Form: queryv1.GetHistory_FORM_NAMES, Contains: "INVOICE", Limit: 5}); len(names.Records) != 5 || !names.More {
		t.Errorf("the names are %v", names)
	}
}

func TestACrashReportsTheMinuteWithoutSummaries(t *testing.T) {
	r := newRig(t)
	r.ends(1)
	for range 100 {
		r.end("m", "", 0)
	}
	r.pass(time.Second)
	r.restart(101)
	if result := r.ask(&queryv1.GetHistory{}); len(result.Records) == 101 || !contains(result.Summarized, r.log[100].WallMS) {
		t.Errorf("there are %d records, and the summarized periods are %v", len(result.Records), result.Summarized)
	}
}

// Promise R15.
func TestAnotherReplicaFillsAGapWithoutDuplicates(t *testing.T) {
	whole, damaged := newRig(t), newRig(t)
	for _, r := range []*rig{whole, damaged} {
		for i := range 900 {
			if r.end("busy", "", 1); i%100 == 99 {
				r.pass(20 * time.Second)
			}
		}
		r.pass(time.Minute)
	}
	damaged.stored.Classes[holds].EvictedMs = whole.log[450].WallMS
	for _, form := range []queryv1.GetHistory_Form{queryv1.GetHistory_FORM_UNSPECIFIED, queryv1.GetHistory_FORM_CONTENTION} {
		q := &queryv1.GetHistory{Form: form}
		want, got := whole.ask(q), damaged.ask(q)
		q.Within = Missing(q, got)
		if Fill(q, got, whole.ask(q)); len(q.Within) == 0 || !proto.Equal(got, want) {
			t.Errorf("%v: the filled result is %.2000v, want %.2000v", form, got, want)
		}
	}
}

func TestAReplayKeepsWhatTheOthersHave(t *testing.T) {
	r := newRig(t)
	for i := range 900 {
		if r.end("busy", "", 0); i%100 == 99 {
			r.pass(time.Minute)
		}
	}
	want := r.ask(&queryv1.GetHistory{})
	r.opts.Dir = t.TempDir()
	r.restart(0)
	if got := r.ask(&queryv1.GetHistory{}); !proto.Equal(got, want) {
		t.Errorf("the replay has %d records, want %d", len(got.Records), len(want.Records))
	}
}

func TestTotalsHaveTheNewestRecords(t *testing.T) {
	r := newRig(t)
	r.end("m", "broken", 0)
	r.pass(time.Minute)
	r.ends(recentRecords)
	if got := r.ask(&queryv1.GetHistory{Form: queryv1.GetHistory_FORM_TOTALS}).Records; len(got) != 1 || got[0].Token != recentRecords+1 || got[0].Tally.Count != recentRecords || got[0].Tally.Lost != 0 {
		t.Errorf("the totals are %v", got)
	}
}

func TestPagesAndFilters(t *testing.T) {
	r := newRig(t)
	for i := range 300 {
		r.end([]string{"a", "ab", "b"}[i%3], []string{"", "broken"}[i%2], 0)
		if i%7 == 0 {
			r.pass(time.Second)
		}
	}
	var all []int64
	for q := (&queryv1.GetHistory{Limit: 11}); ; {
		page := r.ask(q)
		if all = append(all, tokens(page)...); !page.More {
			break
		}
		q.After = Cursor(page.Records[len(page.Records)-1])
	}
	if slices.Reverse(all); len(all) != 300 || !slices.IsSorted(all) || len(slices.Compact(all)) != 300 {
		t.Errorf("the pages have %v", all)
	}
	onlyB := &queryv1.Visible{Names: []*logv1.KeyRange{{Key: []byte("b"), RangeEnd: []byte("c")}}}
	for i, c := range []struct {
		q    *queryv1.GetHistory
		want int
	}{
		{&queryv1.GetHistory{Names: []string{"a"}}, 100},
		{&queryv1.GetHistory{Names: []string{"a"}, Lost: true}, 50},
		{&queryv1.GetHistory{Things: []logv1.Thing{logv1.Thing_THING_ELECTION}}, 0},
		{&queryv1.GetHistory{Visible: map[int32]*queryv1.Visible{int32(logv1.Thing_THING_MUTEX): onlyB}}, 100},
		{&queryv1.GetHistory{Visible: map[int32]*queryv1.Visible{int32(logv1.Thing_THING_ELECTION): onlyB}}, 0},
		{&queryv1.GetHistory{SinceMs: r.log[10].WallMS, UntilMs: r.log[10].WallMS}, 14},
	} {
		if got := len(r.ask(c.q).Records); got != c.want {
			t.Errorf("query %d has %d records, want %d", i, got, c.want)
		}
	}
}

func TestLossesAreLoggedAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		r := newRig(t)
		r.opts.Log, r.opts.Retention = zerolog.New(&log), 0
		r.restart(0)
		ctx, stop := context.WithCancel(t.Context())
		go r.Run(ctx)
		for range 3 * loggedAtOnce {
			r.end("m", "broken", 7)
			r.end("m", "", 0)
			synctest.Wait()
		}
		stop()
		synctest.Wait()
		first, _, _ := strings.Cut(log.String(), "\n")
		for _, field := range []string{`"namespace":"shop"`, `"kind":"mutex"`, `"identity":"worker-1"`, `"cause":"broken"`, `"token":1`, `"waited_ms":7`, `"held_ms":1000`} {
			if !strings.Contains(first, field) {
				t.Errorf("%s lacks %s", first, field)
			}
		}
		if lines := strings.Count(log.String(), "\n"); lines != loggedAtOnce {
			t.Errorf("it has logged %d lines", lines)
		}
	})
}

// BenchmarkQuery looks for a rare name in a journal whose classes are all full.
func BenchmarkQuery(b *testing.B) {
	r := newRig(b)
	r.flood(18)
	for class := range classes {
		r.stored.Classes[class] = r.stored.Classes[excess]
	}
	b.ReportAllocs()
	for b.Loop() {
		r.ask(&queryv1.GetHistory{Names: []string{"quiet"}})
	}
}

func BenchmarkAdd(b *testing.B) {
	r := newRig(b)
	r.end("invoice/1", "", 0)
	entries := r.log
	b.ReportAllocs()
	for b.Loop() {
		entries[0].Index++
		r.Add(testShard, entries, 0)
	}
}

var update = flag.Bool("update", false, "write testdata/v1")

// Promise S4.
func TestVersion1Opens(t *testing.T) {
	r := newRig(t)
	r.end("m", "broken", 7)
	r.ends(2)
	if *update {
		if err := os.CopyFS("testdata/v1", os.DirFS(r.opts.Dir)); err != nil {
			t.Fatal(err)
		}
	}
	want := r.ask(&queryv1.GetHistory{})
	r.opts.Dir = filepath.Join(t.TempDir(), "old")
	if err := os.CopyFS(r.opts.Dir, os.DirFS("testdata/v1")); err != nil {
		t.Fatal(err)
	}
	r.restart(3)
	if got := r.ask(&queryv1.GetHistory{}); len(got.Records) != 3 || !proto.Equal(got, want) {
		t.Errorf("the stored journal has %v, want %v", got, want)
	}
}
