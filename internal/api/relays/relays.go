// Package relays defines the keys in which the relays of an outbox report their status. Relays write them,
// and nodes and the CLI read them. It imports only the standard library.
//
//	outbox/NAME/DATABASE            the batch that was enqueued last
//	outbox/NAME/DATABASE/status     empty and permanent: this database needs a relay
//	outbox/NAME/DATABASE/status/ID  the Report of one relay, with a lease
//	outbox/NAME/DATABASE/~replayed/ when a replayed row was last enqueued; below it, a mark for each such job
//	outbox/NAME/DATABASE/~bound/ID  empty and permanent: a rebind has moved the database to this cluster
package relays

import (
	"cmp"
	"encoding/json"
	"regexp"
	"time"
)

const (
	// Prefix begins all keys.
	Prefix = "outbox/"
	// Status follows a database's key in those of its status.
	Status = "/status"
	// Replayed follows a database's key in those of its replays.
	Replayed = "/~replayed/"
	// Rebound follows a database's key in those of its rebinds.
	Rebound = "/~bound/"
	// TTL is how long a report outlasts a relay that has crashed or hangs.
	TTL = 30 * time.Second
	// BehindAfter is how long a row may wait.
	BehindAfter = time.Minute
	// MaxError limits the characters of a report's error, which keeps the report below MaxReportBytes.
	MaxError = 300
	// MaxReportBytes is how much of a report a node reads.
	MaxReportBytes = 2048
)

// Report is what a relay last saw in its table.
type Report struct {
	// Backlog counts the waiting rows, and Rejected those that are not valid jobs.
	Backlog  int64 `json:"backlog"`
	Rejected int64 `json:"rejected"`
	// OldestSeconds is how long the relay has seen the oldest waiting row.
	OldestSeconds int64 `json:"oldest_seconds"`
	// Error is why the relay cannot move any row.
	Error string `json:"error,omitempty"`
}

// Outbox is the status of one database.
type Outbox struct {
	Name string
	// Key is the permanent key.
	Key string
	// Working and Failing count its relays.
	Working, Failing int64
	// Report has the worst of their figures.
	Report
}

// Stopped reports whether no relay moves rows.
func (o Outbox) Stopped() bool { return o.Working == 0 }

// Oldest returns OldestSeconds as a duration.
func (o Outbox) Oldest() time.Duration { return time.Duration(o.OldestSeconds) * time.Second }

var statusKey = regexp.MustCompile(`^(` + Prefix + `([^/]+)/[A-Z2-7]{26,}` + Status + `)(/\w+)?$`)

// Append adds a key to the outboxes of the keys that sort before it. It ignores an application's own keys.
func Append(all []Outbox, key string, value []byte) []Outbox {
	parts := statusKey.FindStringSubmatch(key)
	if parts == nil {
		return all
	}
	if len(all) == 0 || all[len(all)-1].Key != parts[1] {
		all = append(all, Outbox{Name: parts[2], Key: parts[1]})
	}
	if parts[3] == "" {
		return all
	}
	var r Report
	if err := json.Unmarshal(value, &r); err != nil {
		r = Report{Error: "its report is invalid"}
	}
	o := &all[len(all)-1]
	if r.Error == "" {
		o.Working++
	} else {
		o.Failing++
	}
	o.Report = Report{max(o.Backlog, r.Backlog), max(o.Rejected, r.Rejected), max(o.OldestSeconds, r.OldestSeconds), cmp.Or(o.Error, r.Error)}
	return all
}

// ReplayAdvice says how to get back the jobs that a cluster has lost since a time. The database's clock stamps
// the kept rows, so the command begins a minute earlier.
func ReplayAdvice(lost time.Time) string {
	return "to enqueue an outbox's lost jobs again, run `conclave outbox replay --since " + lost.Add(-time.Minute).UTC().Format(time.RFC3339) + "`"
}
