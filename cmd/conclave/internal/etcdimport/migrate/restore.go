package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/conclavehq/conclave/internal/format/archive"
	"github.com/conclavehq/conclave/internal/format/restored"
	conclave "github.com/conclavehq/conclave/sdk"
)

// DefaultBump is how far a restored namespace's revision is at least above that of its archive.
// Package restored decides the rest.
const DefaultBump = restored.DefaultBump

// Restore restores an archive into a fresh namespace.
type Restore struct {
	Client *conclave.Client
	// Open opens the archive. It is read twice, because all of it is checked before
	// anything is written.
	Open func() (io.ReadCloser, error)
	// Bump is the least distance from the archive's revision; 1 or more.
	Bump int64
	Hold time.Duration
	// Fit, if set, may reject the archive by its size. A restore that is repeated does not call it.
	Fit func(context.Context, Size) error
	// Admit and Report are as in Move.
	Admit  Admit
	Report func(Report)
}

// Contents is what is in an archive.
type Contents struct {
	archive.Header
	archive.Summary
	// Sealed reports whether the archive ends with its SHA-256.
	Sealed bool

	size     Size
	leases   []archive.Lease
	settings archive.Settings
}

// ReadContents reads and checks a whole archive.
func ReadContents(open func() (io.ReadCloser, error), progress func(keys int64)) (Contents, error) {
	in, err := open()
	if err != nil {
		return Contents{}, err
	}
	defer func() { _ = in.Close() }()
	r, err := archive.NewReader(in)
	if err != nil {
		return Contents{}, err
	}
	var all Contents
	for {
		keys, leases, err := r.Next()
		if errors.Is(err, io.EOF) {
			all.Header, all.Summary, all.Sealed, all.settings = r.Header(), r.Summary(), r.Sealed(), r.Settings()
			return all, nil
		}
		if err != nil {
			return Contents{}, err
		}
		all.size.add(keys, leases)
		all.leases = append(all.leases, leases...)
		progress(r.Summary().Keys)
	}
}

// Run restores the archive. After an error it can be run again.
func (r Restore) Run(ctx context.Context) (Contents, Result, error) {
	contents, err := ReadContents(r.Open, func(int64) {})
	if err != nil {
		return contents, Result{}, err
	}
	destination := NewDestination(r.Client, contents.source(), r.Hold)
	status, err := destination.Begin(ctx)
	if err != nil {
		return contents, Result{}, err
	}
	revision := restored.Revision(contents.Revision, r.Bump, contents.Made, time.Now())
	if status.Source != "" {
		if err := destination.checkMine(status); err != nil {
			return contents, Result{}, err
		}
		revision = max(revision, int64(status.Revision)) // begun before, perhaps with another bump
	} else if r.Fit != nil {
		if err := r.Fit(ctx, contents.size); err != nil {
			return contents, Result{}, err
		}
	}
	if err := destination.admit(ctx, r.Admit); err != nil {
		return contents, Result{}, err
	}

	in, err := r.Open()
	if err != nil {
		return contents, Result{}, err
	}
	defer func() { _ = in.Close() }()
	reader, err := archive.NewReader(in)
	if err != nil {
		return contents, Result{}, err
	}
	report := Report{Stage: Copying, Total: contents.Keys, Revision: revision, Head: revision}
	from := &file{reader: reader, leases: contents.leases}
	_, err = destination.Copy(ctx, revision, Span{}, from, func(c Copied) {
		report.Done, report.Bytes = c.Keys, c.Bytes
		r.Report(report)
	})
	if err != nil {
		return contents, Result{}, err
	}
	result, err := r.compare(ctx, destination, contents)
	if err != nil {
		return contents, result, err
	}
	if err := restoreSettings(ctx, destination.client, contents.settings, revision); err != nil {
		return contents, result, err
	}
	result.Leases = contents.Leases
	return contents, result, destination.LetGo(ctx, destination.heldLeases())
}

// source returns a name for an archive, which is the same on the next run.
func (c Contents) source() string {
	return fmt.Sprintf("archive %016x of revision %d", c.Digest, c.Revision)
}

// compare compares the namespace with the archive.
func (r Restore) compare(ctx context.Context, d *Destination, contents Contents) (Result, error) {
	revision := d.Revision()
	report := Report{Stage: Comparing, Total: contents.Keys, Revision: revision, Head: revision}
	sum, err := d.Digest(ctx, Span{}, revision, func(keys int64) {
		report.Done = keys
		r.Report(report)
	})
	if err != nil {
		return Result{}, err
	}
	if sum.Sum() != contents.Digest || sum.Count() != contents.Keys {
		return Result{}, &DifferentError{
			Revision: revision, There: contents.Keys, Here: sum.Count(), Origin: contents.Digest, Ours: sum.Sum(),
		}
	}
	return Result{Keys: sum.Count(), Revision: revision, Digest: sum.Sum()}, nil
}

// file is an archive as a source that is read once, from the beginning.
type file struct {
	reader *archive.Reader
	leases []archive.Lease
}

// Leases implements archive.Source.
func (f *file) Leases(context.Context, int64) ([]archive.Lease, bool, error) {
	return f.leases, false, nil
}

// Keys implements archive.Source. It skips blocks without keys.
func (f *file) Keys(ctx context.Context, _ []byte) ([]archive.Key, bool, error) {
	for {
		keys, _, err := f.reader.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil, false, nil
		case err != nil:
			return nil, false, err
		case ctx.Err() != nil:
			return nil, false, ctx.Err()
		case len(keys) > 0:
			return keys, true, nil
		}
	}
}
