package statemachine

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

var (
	commandsFile  = flag.String("commands", "", "the output of the traced tests of recipes")
	recordingFile = flag.String("recording", "", "the file to write")
)

// These limits keep the recording small. They do not apply to transcripts.
const (
	logsPerTest = 2
	maxLogBytes = 64 << 10
)

type namedLog struct {
	name    string
	entries []dbsm.Entry
}

func TestRecord(t *testing.T) {
	logs := tracedLogs(t)
	for _, log := range slices.Clone(logs) {
		if newest := inFormat(t, log.entries, entry.Format); !slices.EqualFunc(newest, log.entries, sameFormat) {
			logs = append(logs, namedLog{log.name + "/newest_format", newest})
		}
	}
	for seed := range uint64(6) {
		entries := newGenerator(seed).log(open(t, t.TempDir()), 600)
		logs = append(logs, namedLog{fmt.Sprint("generator/", seed), entries})
		if seed == 0 { // a leader that has not read the membership states no format
			logs = append(logs, namedLog{"generator/no_format", inFormat(t, entries, 0)})
		}
	}
	var recorded []recordedLog
	for _, log := range logs {
		recorded = append(recorded, recordEffects(t, log))
	}
	var file bytes.Buffer
	compressor := testkit.Value(gzip.NewWriterLevel(&file, gzip.BestCompression))(t)
	testkit.Must(t, gob.NewEncoder(compressor).Encode(recorded))
	testkit.Must(t, compressor.Close())
	testkit.Must(t, os.WriteFile(*recordingFile, file.Bytes(), 0o644))
	t.Logf("%d logs in %d bytes", len(recorded), file.Len())
}

// tracedLogs returns a log for each state of the tests of recipes, with an entry for each command.
func tracedLogs(t *testing.T) (logs []namedLog) {
	var all []*namedLog
	var test string
	states, sizes := map[int]*namedLog{}, map[*namedLog]int{}
	for line := range strings.Lines(string(testkit.Value(os.ReadFile(*commandsFile))(t))) {
		if strings.HasPrefix(line, "=== ") {
			test = strings.Fields(line)[2]
		}
		if !strings.HasPrefix(line, "command ") {
			continue
		}
		var state int
		var encoded []byte
		header := &logv1.Header{Epoch: 1}
		testkit.Value(fmt.Sscanf(line, "command %d %d %d %d %x", &state, &header.Format, &header.ClockMs, &header.WallMs, &encoded))(t)
		if states[state] == nil {
			states[state] = &namedLog{test, []dbsm.Entry{claim(1, 1, 0)}}
			all = append(all, states[state])
		}
		log := states[state]
		if sizes[log] += len(encoded); sizes[log] <= maxLogBytes || isTranscript(log.name) {
			header.Format, header.BatchId = min(header.Format, entry.Format), uint64(len(log.entries)+1)
			log.entries = append(log.entries, dbsm.Entry{Index: header.BatchId, Cmd: entry.AppendEncoded(entry.AppendHeader(nil, header), encoded)})
		}
	}
	counts := map[string]int{}
	for _, log := range all {
		test, _, _ := strings.Cut(log.name, "/")
		if counts[test]++; counts[test] <= logsPerTest || isTranscript(log.name) {
			logs = append(logs, *log)
		}
	}
	return logs
}

func isTranscript(test string) bool { return strings.HasPrefix(test, "TestTranscripts/") }

func sameFormat(a, b dbsm.Entry) bool {
	x, _ := entry.Decode(a.Cmd) // inFormat has decoded both
	y, _ := entry.Decode(b.Cmd)
	return x.Header.GetFormat() == y.Header.GetFormat()
}

// inFormat returns a log whose entries state another format.
func inFormat(t *testing.T, log []dbsm.Entry, format uint32) (changed []dbsm.Entry) {
	for _, e := range log {
		decoded := testkit.Value(entry.Decode(e.Cmd))(t)
		decoded.Header.Format = format
		changed = append(changed, dbsm.Entry{Index: e.Index, Cmd: entry.Append(nil, decoded.Header, decoded.Commands...)})
	}
	return changed
}

func recordEffects(t *testing.T, log namedLog) recordedLog {
	r, recorded := open(t, t.TempDir()), recordedLog{Name: log.name}
	for i, e := range log.entries {
		r.update(e)
		out := recordedEntry{Index: e.Index, Data: e.Cmd}
		for _, result := range r.results[e.Index] {
			out.Results = append(out.Results, testkit.Value(result.MarshalVT())(t))
		}
		if isTranscript(log.name) || i < 30 || i%10 == 0 || i == len(log.entries)-1 {
			out.Hash = r.currentHash()
		}
		recorded.Entries = append(recorded.Entries, out)
	}
	testkit.Must(t, r.Close())
	return recorded
}
