package check

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	// commitsWithin covers a few commits and a new connection, in a healthy cluster whose nodes are 40 ms apart.
	commitsWithin = 500 * time.Millisecond
	// reattachesWithin is how long a client may take to replace a stream that has been silent for a TTL.
	reattachesWithin = 2 * time.Second
)

// harmless are the disruptions that delay neither a worker's renewals nor the replacement of its streams.
var harmless = []string{history.Kill, "wall clock", "quota", "revoke", "recreate"}

// disconnects has the sessions with release_on_disconnect, and what happened to their clients.
type disconnects struct {
	sessions          map[leaseName]*history.Record
	cuts, disruptions map[int32][]*history.Record // by client
	faults            *silences
	// placed is set if replicas may move at any time, which ends streams as a fault does.
	placed bool
}

func (b *book) disconnects() *disconnects {
	d := &disconnects{
		sessions: make(map[leaseName]*history.Record), faults: b.faults(),
		cuts: make(map[int32][]*history.Record), disruptions: make(map[int32][]*history.Record),
	}
	for i := range b.records {
		switch r := &b.records[i]; r.Kind {
		case history.SessionOpened:
			d.sessions[leaseName{r.Namespace, r.Lease}] = r
		case history.ConnectionsCut:
			d.cuts[r.Client] = append(d.cuts[r.Client], r)
		case history.WorkerDisrupted:
			d.disruptions[r.Client] = append(d.disruptions[r.Client], r)
		case history.ShardPlaced:
			d.placed = true
		default:
		}
	}
	return d
}

// undisturbed reports whether a period has no fault, and no disruption of a client but the ignored ones.
func (d *disconnects) undisturbed(client int32, from, to time.Duration, ignored ...string) bool {
	return !d.placed && d.faults.between(from, to) == 0 && !slices.ContainsFunc(d.disruptions[client], func(r *history.Record) bool {
		return r.Call <= to && from <= r.Return && !slices.Contains(harmless, r.Value) && !slices.Contains(ignored, r.Value)
	})
}

// excuses reports whether R7 lets a client rely on a session until stale.Return, although the cluster had
// acted on its disconnect by the time known. That needs one of two cuts during the session:
//
//   - The client was paused. It then has the grace period after it resumes.
//   - Only the nodes' ends were closed. It then has until the response to its next renewal, or a TTL if that
//     is disturbed. The cut has no effect once the silent streams are replaced.
//
// If expired is set, the cluster has passed a grant on, which it must not do within the grace period (L11).
func (d *disconnects) excuses(stale *history.Record, known time.Duration, expired bool) bool {
	s := d.sessions[leaseName{stale.Namespace, stale.Lease}]
	return s != nil && slices.ContainsFunc(d.cuts[s.Client], func(cut *history.Record) bool {
		earliest := cut.Call
		if expired {
			earliest += s.Grace - s.Grace/100 - time.Millisecond // the log clock drifts, and has whole milliseconds
		}
		if cut.Call < s.Call || known < earliest {
			return false
		}
		if cut.Value == history.WhilePaused {
			return stale.Return <= cut.Return+s.Grace
		}
		learns := known + s.TTL
		if renewed := known + s.TTL/3 + commitsWithin; d.undisturbed(s.Client, known-s.TTL/5, renewed, history.NodeEnds) {
			learns = min(learns, renewed)
		}
		return cut.Value == history.NodeEnds && stale.Return <= min(learns, cut.Call+2*s.TTL)
	})
}

// checkDisconnects proves both halves of L11 for sessions with release_on_disconnect:
//
//   - The cluster neither ends one nor finds it disconnected while its client relies on it, except as R7 permits.
//   - The session and the grant of a killed client are gone 500 ms after the grace period.
//
// The latter needs both streams. It is not checked if a fault or a disruption may have ended one that was
// not replaced yet, or may have delayed the expiry. The number of such kills is noted.
func checkDisconnects(b *book, t *tally) {
	d := b.disconnects()
	var timed, disturbed int
	for i := range b.records {
		switch r := &b.records[i]; r.Kind {
		case history.SessionOpened:
			t.checked(i)
		case history.SessionTaken:
			if t.checked(i); !d.excuses(r, r.Return, false) {
				t.violation([]int{i}, "the cluster ended the session %d before its client's hold-until: %s", r.Lease, r.Reason)
			}
		case history.SessionOrphaned:
			attached, due := r.Call-r.TTL-reattachesWithin, r.Call+r.Grace+commitsWithin
			if s := d.sessions[leaseName{r.Namespace, r.Lease}]; s != nil {
				attached = max(attached, s.Call)
			}
			switch {
			case r.Succeeded && r.Return <= due:
				t.checked(i)
				timed++
			case r.Return > due && d.undisturbed(r.Client, attached, r.Return):
				t.checked(i)
				t.violation([]int{i}, "the session %d or its grant remained %v after its client was killed, with a grace period of %v",
					r.Lease, r.Return-r.Call, r.Grace)
			default:
				disturbed++
			}
		default:
		}
	}
	if timed+disturbed > 0 {
		t.note(history.Workers, "%d killed clients were replaced in time; %d more were disturbed, and not checked", timed, disturbed)
	}
}
