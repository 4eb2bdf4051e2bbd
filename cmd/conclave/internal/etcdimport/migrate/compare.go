package migrate

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
)

// DifferentError means that the two sides differ after the import.
type DifferentError struct {
	Revision     int64
	There, Here  int64 // keys
	Origin, Ours uint64
}

func (e *DifferentError) Error() string {
	return fmt.Sprintf("source and destination differ at revision %d: the source has %d keys with digest %016x, the destination %d with %016x; delete the namespace and import into a new one",
		e.Revision, e.There, e.Origin, e.Here, e.Ours)
}

// compare compares both sides at the destination's revision.
func (m Move) compare(ctx context.Context, result *Result) error {
	revision := m.Destination.Revision()
	total, err := m.Origin.Count(ctx, revision)
	if err != nil {
		return err
	}
	report := Report{Stage: Comparing, Total: 2 * total, Revision: revision, Head: revision}
	done := make(chan int64)
	group, reading := errgroup.WithContext(ctx)
	counter := func() func(int64) {
		last := int64(0)
		return func(keys int64) {
			select {
			case done <- keys - last:
			case <-reading.Done():
			}
			last = keys
		}
	}
	there, here := counter(), counter()
	var origin, ours uint64
	var originKeys, ourKeys int64
	group.Go(func() error {
		sum, err := digest(reading, m.Origin.At(revision), there)
		origin, originKeys = sum.Sum(), sum.Count()
		return err
	})
	group.Go(func() error {
		sum, err := m.Destination.Digest(reading, m.Span, revision, here)
		ours, ourKeys = sum.Sum(), sum.Count()
		return err
	})
	ended := make(chan error, 1)
	go func() {
		ended <- group.Wait()
		close(done)
	}()
	for n := range done {
		report.Done += n
		m.Report(report)
	}
	if err := <-ended; err != nil {
		return err
	}
	if origin != ours || originKeys != ourKeys {
		return &DifferentError{Revision: revision, There: originKeys, Here: ourKeys, Origin: origin, Ours: ours}
	}
	result.Keys, result.Revision, result.Digest = ourKeys, revision, ours
	return nil
}
