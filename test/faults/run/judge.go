package run

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/faults/check"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/report"
)

// result describes the run before the checkers have looked at it.
func (r *run) result(failed error) *report.Result {
	result := &report.Result{
		Spec: r.spec, Commit: r.opt.Commit, Binary: Digest(r.opt.Binary), Go: runtime.Version(), Kernel: kernel(),
		Began: r.began.UTC().Truncate(time.Second), ByFault: r.done, Vain: r.vain, Moves: r.moves, Waits: r.waits,
	}
	for _, n := range r.done {
		result.Injections += n
	}
	result.Took = time.Since(r.began).Round(time.Millisecond)
	if errors.Is(failed, errInterrupted) {
		result.Interrupt()
	} else {
		result.Await(failed)
	}
	return result
}

// Judge has the checkers look at the history in a run's directory and writes the
// result there. It is how an old run is judged again after a checker has changed. When
// the history cannot be read, the result says so, and so does the error. A run that was
// interrupted stays as it is.
func Judge(dir string, result *report.Result) error {
	if result.Verdict == report.Interrupted {
		return nil
	}
	records, err := history.Read(filepath.Join(dir, HistoryFile))
	if err != nil {
		result.Unreadable(err)
		return errors.Join(err, result.Write(filepath.Join(dir, ResultFile)))
	}
	var failed error
	if len(result.Failures) > 0 {
		failed = errors.New(result.Failures[0])
	}
	result.Drills = make(map[string]bool)
	for i := range records {
		if r := &records[i]; r.Kind == history.TrialEnded && r.Workload == history.Harness {
			result.Drills[r.Key] = r.Outcome == history.OK
		}
	}
	found := check.Run(records, check.Options{})
	result.Judge(found, acknowledged(records), failed)
	return result.Write(filepath.Join(dir, ResultFile))
}

// acknowledged counts, by workload, the calls that were answered with yes and the
// events that were told. That a watch was asked for or that a hold ended is neither,
// nor is what the log of a namespace tells, which runs in any case.
func acknowledged(records []history.Record) map[history.Workload]int64 {
	count := map[history.Workload]int64{}
	logs := map[int32]bool{} // by watcher
	for i := range records {
		r := &records[i]
		switch r.Kind {
		case history.WatchOpened:
			logs[r.Watcher] = logs[r.Watcher] || r.Truth
			continue
		case history.WatchEnded, history.HoldLost, history.TermLost, history.ClaimLost, history.OutsideWrite, history.WorkerDisrupted:
			continue
		case history.WatchEvent, history.WatchProgress:
			if logs[r.Watcher] {
				continue
			}
		}
		if r.Outcome == history.OK {
			count[r.Workload]++
		}
	}
	return count
}

// Digest returns the start of a file's SHA-256, or "" if it cannot be read.
func Digest(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	sum := sha256.New()
	if _, err = io.Copy(sum, file); err != nil {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil)[:6])
}

func kernel() string {
	var u syscall.Utsname
	if err := syscall.Uname(&u); err != nil {
		return ""
	}
	var text strings.Builder
	for _, c := range u.Release {
		if c == 0 {
			break
		}
		_, _ = fmt.Fprintf(&text, "%c", byte(c))
	}
	return text.String()
}
