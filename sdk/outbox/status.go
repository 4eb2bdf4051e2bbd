package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/api/relays"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// reportEvery is the time between two surveys of the table, and limits each step of a report.
	reportEvery = 5 * time.Second
	// maxSightings is an hour of surveys.
	maxSightings = 720
)

// reporter publishes a relay's status, as package relays defines it. The relay's loop calls it, so the
// report of a relay that hangs expires. An idle relay only renews its lease, which adds no history.
type reporter struct {
	*relay
	id    string
	due   time.Time
	lease conclave.LeaseID
	// stored is the report in the lease's key, if that is known.
	stored *relays.Report
	ages   ages
}

func newReporter(r *relay) *reporter { return &reporter{relay: r, id: rand.Text()} }

// report surveys the table if that is due. failure is the error of the last round. It returns only a permanent error.
func (r *reporter) report(ctx context.Context, failure error) error {
	if time.Now().Before(r.due) {
		return nil
	}
	var report relays.Report
	err := r.table.connected(ctx, reportEvery, func(ctx context.Context, c connection) error {
		s, err := c.survey(ctx)
		if err == nil {
			report = relays.Report{Backlog: s.waiting, Rejected: s.rejected, OldestSeconds: int64(r.ages.oldest(s, time.Now()).Seconds())}
		}
		return err
	})
	if failure = cmp.Or(failure, err); failure != nil {
		report.Error = fmt.Sprintf("%.*s", relays.MaxError, failure)
	}
	if err := r.publish(ctx, report); permanent(err) && ctx.Err() == nil {
		return err
	} else if err != nil && ctx.Err() == nil {
		r.log.Warn("outbox: cannot report the relay's status, so it will count as stopped", "error", err)
	}
	r.due = time.Now().Add(reportEvery)
	return nil
}

// publish renews the lease only once the key is current.
func (r *reporter) publish(ctx context.Context, report relays.Report) (err error) {
	ctx, cancel := context.WithTimeout(ctx, reportEvery)
	defer cancel()
	if r.lease != 0 {
		if err = r.store(ctx, report); err == nil {
			_, err = r.client.RenewLease(ctx, r.lease)
		}
		if !errors.Is(err, conclave.ErrLeaseNotFound) {
			return err
		}
	}
	r.stored = nil
	if r.lease, err = r.client.GrantLease(ctx, conclave.WithTTL(relays.TTL)); err != nil {
		return err
	}
	return r.store(ctx, report)
}

func (r *reporter) store(ctx context.Context, report relays.Report) error {
	if r.stored != nil && *r.stored == report {
		return nil
	}
	value, err := json.Marshal(report)
	if err != nil {
		return err
	}
	r.stored = nil
	key := r.key + relays.Status
	_, err = r.client.Txn().Then(conclave.OpPut(key, ""), conclave.OpPut(key+"/"+r.id, string(value), conclave.WithLease(r.lease))).Commit(ctx)
	if err == nil {
		r.stored = &report
	}
	return err
}

// withdraw removes the report, also after the end of ctx.
func (r *reporter) withdraw(ctx context.Context) {
	if r.lease == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportEvery)
	defer cancel()
	if _, err := r.client.RevokeLease(ctx, r.lease, "the relay has stopped"); err != nil {
		r.log.Debug("outbox: the relay's status remains until it expires", "error", err)
	}
}

// ages estimates how long rows have waited, because the table has no timestamps.
type ages []sighting

// sighting says that the rows up to seq had been inserted at some time.
type sighting struct {
	seq int64
	at  time.Time
}

// oldest records a survey, and returns the time since the first one that covered the oldest waiting row.
func (a *ages) oldest(s survey, now time.Time) time.Duration {
	if s.waiting == 0 {
		*a = nil
		return 0
	}
	*a = slices.DeleteFunc(*a, func(seen sighting) bool { return seen.seq < s.first })
	if n := len(*a); n == 0 || n < maxSightings && (*a)[n-1].seq < s.last {
		*a = append(*a, sighting{s.last, now})
	}
	return now.Sub((*a)[0].at)
}
