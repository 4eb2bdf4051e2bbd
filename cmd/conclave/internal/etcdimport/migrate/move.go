package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Stage is what a Move is doing.
type Stage string

// The stages, in order. Copying is skipped if a copy exists.
const (
	Copying   Stage = "copying"
	Following Stage = "following"
	Comparing Stage = "comparing"
	// Saving is the only stage of reading a Moment.
	Saving Stage = "saving"
)

// Report is the progress of a Move.
type Report struct {
	Stage Stage
	// Done and Total count keys while copying and comparing. Total is 0 if it is not
	// known.
	Done, Total int64
	Bytes       int64
	// Revision is the one that has been reached, Head the last known one of the
	// origin.
	Revision, Head int64
	// Note is a message for the user. If it is set, the other fields are not.
	Note string
}

// Move is what to move, and how.
type Move struct {
	Origin      Origin
	Destination *Destination
	Span        Span
	// Follow continues with changes after the copy, until revision Until (if it is not
	// 0), or until Stop is closed and the origin's revision at that moment is reached.
	Follow bool
	Until  int64
	Stop   <-chan struct{}
	// Admit may be nil.
	Admit Admit
	// Finish, if set, runs when both sides are equal, while the leases are still held.
	Finish func(context.Context) error
	// Report is called often, from several goroutines but not concurrently.
	Report func(Report)
}

// Result is what was moved.
type Result struct {
	// Keys and Leases count what the destination has at the end.
	Keys, Leases int64
	Revision     int64
	// Digest is that of all keys, equal on both sides.
	Digest uint64
	// Resumed reports whether a copy of an earlier run was continued.
	Resumed bool
}

// maxCopies is how many copies are started in a row because the origin compacts their
// revision before they are complete.
const maxCopies = 5

// settled is how long the origin must be followed before maxCopies counts from 0 again.
const settled = time.Minute

// Run moves the keys. After an error it can be run again.
func (m Move) Run(ctx context.Context) (Result, error) {
	head, resumed, err := m.begin(ctx)
	if err != nil {
		return Result{}, err
	}
	if err := m.Destination.admit(ctx, m.Admit); err != nil {
		return Result{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	keeper := &keeper{origin: m.Origin, destination: m.Destination, failed: cancel}
	defer keeper.end()
	defer cancel(nil)
	result := Result{Resumed: resumed}
	if err := m.transfer(ctx, keeper, head, &result); err != nil {
		return result, cause(ctx, err)
	}
	// The source's leases may expire during Finish, because their owners have been stopped.
	leases, err := allLeases(context.WithoutCancel(ctx), m.Origin.At(m.Destination.Revision()))
	if err != nil {
		return result, fmt.Errorf("listing the source's leases failed: %w; %s", err, repeatAdvice)
	}
	if m.Finish != nil {
		if err := m.Finish(ctx); err != nil {
			return result, fmt.Errorf("%w; %s", cause(ctx, err), repeatAdvice)
		}
	}
	keeper.end()
	result.Leases = int64(len(leases))
	return result, m.letGo(context.WithoutCancel(ctx), leases)
}

const repeatAdvice = "the keys are imported, but their leases are still held: run the command again before clients write here"

// begin returns the origin's revision, and whether a copy of an earlier run can be
// continued.
func (m Move) begin(ctx context.Context) (head int64, resumed bool, err error) {
	status, err := m.Destination.Begin(ctx)
	if err != nil {
		return 0, false, err
	}
	if head, err = m.Origin.Head(ctx); err != nil {
		return 0, false, err
	}
	if status.Source == "" {
		return head, false, nil
	}
	if err := m.Destination.checkMine(status); err != nil {
		return 0, false, err
	}
	if int64(status.Revision) > head {
		return 0, false, fmt.Errorf("%s is at revision %d but was imported up to %d: it was restored from an old backup, or is a different cluster; import into a new namespace",
			m.Origin.Source(), head, status.Revision)
	}
	return head, status.Complete, nil
}

// transfer copies and follows until both sides are equal. If the origin compacts what is
// still needed, it starts over.
func (m Move) transfer(ctx context.Context, k *keeper, head int64, result *Result) error {
	copied := result.Resumed
	if copied {
		if err := k.begin(ctx, m.Destination); err != nil {
			return err
		}
	}
	for copies := 0; ; {
		if !copied {
			if copies++; copies > maxCopies {
				return fmt.Errorf("the source compacted its revisions before they were copied, %d times in a row; compact it less often until the import is complete", maxCopies)
			}
			var err error
			if head, err = m.copy(ctx, k); err != nil && !m.again(err) {
				return err
			}
			if copied = err == nil; !copied {
				continue
			}
		}
		began := time.Now()
		if err := m.finish(ctx, head, result); err == nil || !m.again(err) {
			return err
		}
		if time.Since(began) > settled {
			copies = 0 // it was followed meanwhile
		}
		copied = false
	}
}

// again reports whether a new copy helps, because the origin has compacted what is needed.
func (m Move) again(err error) bool {
	var compacted *CompactedError
	if !errors.As(err, &compacted) {
		return false
	}
	m.Report(Report{Note: err.Error() + ", so the copy starts over"})
	return true
}

// cause returns the cause of ctx instead of context.Canceled.
func cause(ctx context.Context, err error) error {
	if why := context.Cause(ctx); why != nil && errors.Is(err, context.Canceled) {
		return why
	}
	return err
}

// copy copies all keys at the origin's current revision, which it returns.
func (m Move) copy(ctx context.Context, k *keeper) (revision int64, err error) {
	if revision, err = m.Origin.Head(ctx); err != nil {
		return 0, err
	}
	if m.Until > 0 {
		revision = min(revision, m.Until)
	}
	total, err := m.Origin.Count(ctx, revision)
	if err != nil {
		return 0, err
	}
	report := Report{Stage: Copying, Total: total, Revision: revision, Head: revision}
	m.Report(report)
	_, err = m.Destination.Copy(ctx, revision, m.Span, m.Origin.At(revision), func(c Copied) {
		k.start(ctx)
		report.Done, report.Bytes = c.Keys, c.Bytes
		m.Report(report)
	})
	return revision, err
}

// finish follows the origin as far as requested, and compares both sides.
func (m Move) finish(ctx context.Context, head int64, result *Result) error {
	switch {
	case m.Follow || m.Until > 0:
		f := follower{move: m, until: m.Until, stop: m.Stop}
		if err := f.run(ctx); err != nil {
			return err
		}
	case m.Destination.Revision() < head:
		f := follower{move: m, until: head}
		if err := f.run(ctx); err != nil {
			return err
		}
	}
	return m.compare(ctx, result)
}

// letGo stops holding the leases, so that they end unless their owners renew them here. It
// takes the TTLs from the source's leases, because one may have ended and been granted again
// with another TTL.
func (m Move) letGo(ctx context.Context, leases []conclave.StoredLease) error {
	there := make(map[conclave.LeaseID]bool, len(leases))
	for _, lease := range leases {
		there[lease.ID] = true
	}
	var ended []conclave.LeaseID
	for _, lease := range m.Destination.heldLeases() {
		if !there[lease.ID] {
			ended = append(ended, lease.ID)
		}
	}
	if err := m.Destination.EndLeases(ctx, ended); err != nil {
		return err
	}
	// A lease that has ended there and still has keys here has ended after the last
	// copied revision. It gets its TTL like the others.
	for _, lease := range m.Destination.heldLeases() {
		if !there[lease.ID] {
			leases = append(leases, lease)
		}
	}
	return m.Destination.LetGo(ctx, leases)
}
