package migrate

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/format/archive"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Copied is the progress of a copy.
type Copied struct {
	Keys, Leases, Bytes int64
}

// Copy copies the keys of a source, which are those of a span at a revision, and its
// leases. It replaces an earlier copy. The next page is read while the last one is
// written.
func (d *Destination) Copy(ctx context.Context, revision int64, span Span, from archive.Source, progress func(Copied)) (Copied, error) {
	leases, err := allLeases(ctx, from)
	if err != nil {
		return Copied{}, err
	}
	c := &copying{
		destination: d,
		revision:    conclave.Revision(revision),
		span:        span,
		next:        span.From,
		pending:     make(map[conclave.LeaseID]time.Duration, len(leases)),
		leases:      leases,
		progress:    progress,
	}
	for _, lease := range leases {
		c.pending[lease.ID] = lease.TTL
	}

	pages := make(chan page)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return read(ctx, from, pages) })
	group.Go(func() error {
		for page := range pages {
			if err := c.writePage(ctx, page); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return c.finish(ctx)
	})
	return c.done, group.Wait()
}

// page is a page of a source's keys.
type page struct {
	keys []archive.Key
	last bool
}

// read reads a source page by page. It closes pages at the end.
func read(ctx context.Context, source archive.Source, pages chan<- page) error {
	defer close(pages)
	var from []byte
	for more := true; more; {
		keys, rest, err := source.Keys(ctx, from)
		if err != nil {
			return err
		}
		more = rest && len(keys) > 0
		select {
		case pages <- page{keys: keys, last: !more}:
		case <-ctx.Done():
			return ctx.Err()
		}
		if len(keys) > 0 {
			from = append(append([]byte(nil), keys[len(keys)-1].Key...), 0)
		}
	}
	return nil
}

// copying is the state of Copy.
type copying struct {
	destination *Destination
	revision    conclave.Revision
	span        Span
	// next is where the next part begins.
	next    string
	started bool
	// pending has the leases that are not copied yet, leases all of them in order.
	pending  map[conclave.LeaseID]time.Duration
	leases   []conclave.StoredLease
	done     Copied
	progress func(Copied)
}

// writePage writes a page, in as many parts as it needs.
func (c *copying) writePage(ctx context.Context, p page) error {
	keys := p.keys
	for {
		n, size := 0, 0
		for n < len(keys) && (n == 0 || size+len(keys[n].Key)+len(keys[n].Value) <= partBytes) {
			size += len(keys[n].Key) + len(keys[n].Value)
			n++
		}
		if size > maxRequestBytes {
			return fmt.Errorf("key %q and its value take %d bytes, but a commit is limited to %d; delete the key, or shrink its value", keys[0].Key, size, maxRequestBytes)
		}
		last := p.last && n == len(keys)
		if n > 0 || last {
			if err := c.part(ctx, keys[:n], last, int64(size)); err != nil {
				return err
			}
		}
		if keys = keys[n:]; len(keys) == 0 {
			return nil
		}
	}
}

// part writes a part.
func (c *copying) part(ctx context.Context, keys []archive.Key, last bool, size int64) error {
	part := &conclave.ImportPart{
		Revision: c.revision, First: !c.started, Last: last, From: c.next, To: c.span.To,
		Keys: make([]conclave.KV, 0, len(keys)),
	}
	if !last {
		part.To = string(keys[len(keys)-1].Key) + "\x00"
	}
	var leases []conclave.StoredLease
	for i := range keys {
		part.Keys = append(part.Keys, kvOf(&keys[i]))
		leases = c.need(leases, conclave.LeaseID(keys[i].Lease))
	}
	if err := c.destination.write(ctx, conclave.ImportBatch{Part: part, Leases: leases}); err != nil {
		return err
	}
	c.started, c.next = true, part.To
	c.done.Keys += int64(len(keys))
	c.done.Leases += int64(len(leases))
	c.done.Bytes += size
	c.progress(c.done)
	return nil
}

// need adds a lease to those of the next part, unless it is copied. A lease that the
// source does not list has ended since the revision of the copy, so its keys end soon.
func (c *copying) need(leases []conclave.StoredLease, id conclave.LeaseID) []conclave.StoredLease {
	ttl, pending := c.pending[id]
	switch {
	case id == 0:
		return leases
	case pending:
		delete(c.pending, id)
	case c.destination.holds(id) && c.started:
		return leases
	default:
		for _, lease := range leases {
			if lease.ID == id {
				return leases
			}
		}
		ttl = archive.OrphanTTL
	}
	return append(leases, conclave.StoredLease{ID: id, TTL: ttl})
}

// finish copies the leases without keys.
func (c *copying) finish(ctx context.Context) error {
	rest := make([]conclave.StoredLease, 0, len(c.pending))
	for _, lease := range c.leases {
		if _, pending := c.pending[lease.ID]; pending {
			rest = append(rest, lease)
		}
	}
	if err := c.destination.HoldLeases(ctx, rest); err != nil {
		return err
	}
	c.done.Leases += int64(len(rest))
	c.progress(c.done)
	return nil
}
