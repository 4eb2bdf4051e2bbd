package statemachine

import (
	"compress/gzip"
	"encoding/gob"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	dbsm "github.com/lni/dragonboat/v4/statemachine"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// recordedLog is a log that a release has applied to an empty state.
type recordedLog struct {
	Name    string
	Entries []recordedEntry
}

// recordedEntry is an encoded entry with the encoded results of its commands. Hash is that of
// the state afterward. A long log has one only for some entries.
type recordedEntry struct {
	Index   uint64
	Data    []byte
	Results [][]byte
	Hash    string
}

// Old entries give the results and the state that they gave in a release. A failure means that
// a change to apply is not gated by the open command format. Never record a release again to make
// this test pass; testdata/released/record.sh adds a new release.
//
// Promises S4, U1.
func TestOldEntriesReplayAsReleased(t *testing.T) {
	testtier.Slow(t)
	files := testkit.Value(filepath.Glob("testdata/released/*.gob.gz"))(t)
	if len(files) == 0 {
		t.Fatal("no release is recorded")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".gob.gz"), func(t *testing.T) {
			for _, log := range readRecording(t, file) {
				t.Run(log.Name, func(t *testing.T) {
					t.Parallel()
					r := open(t, t.TempDir())
					for _, e := range log.Entries {
						r.replayRecorded(e)
					}
				})
			}
		})
	}
}

func readRecording(t *testing.T, path string) (logs []recordedLog) {
	file := testkit.Value(os.Open(path))(t)
	defer file.Close()
	testkit.Must(t, gob.NewDecoder(testkit.Value(gzip.NewReader(file))(t)).Decode(&logs))
	if len(logs) == 0 {
		t.Fatalf("%s has no log", path)
	}
	return logs
}

// replayRecorded applies an entry, and ends the test if it has another effect than in the release.
func (r *replica) replayRecorded(e recordedEntry) {
	r.update(dbsm.Entry{Index: e.Index, Cmd: e.Data})
	decoded, results := testkit.Value(entry.Decode(e.Data))(r.t), r.results[e.Index]
	if len(results) != len(e.Results) {
		r.t.Fatalf("entry %d has %d results, and had %d", e.Index, len(results), len(e.Results))
	}
	for i, got := range results {
		want := &logv1.Result{}
		testkit.Must(r.t, proto.Unmarshal(e.Results[i], want))
		if !proto.Equal(want, got) {
			r.t.Fatalf("entry %d of format %d: the result of %v differs (-release +now):\n%s",
				e.Index, decoded.Header.GetFormat(), decoded.Commands[i], cmp.Diff(want, got, protocmp.Transform()))
		}
	}
	if e.Hash != "" && e.Hash != r.currentHash() {
		r.t.Fatalf("the state differs from the release's after entry %d of format %d: %v", e.Index, decoded.Header.GetFormat(), decoded.Commands)
	}
}

// currentHash returns the hash that a ComputeHash would give, without an entry in the log.
func (r *replica) currentHash() string {
	view := testkit.Value(r.view())(r.t)
	defer func() { _ = view.Close() }()
	lifted := make(chan struct{})
	close(lifted)
	return hashView(r.t.Context(), view, &pause.Throttle{BytesPerSecond: hashRate, Lifted: lifted})
}
