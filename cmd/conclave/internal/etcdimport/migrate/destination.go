package migrate

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/golang/snappy"

	"github.com/conclavehq/conclave/internal/format/archive"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// DefaultHold is how long leases stay alive if the import is interrupted.
	DefaultHold = time.Hour

	// partBytes is about how many bytes of keys go into a request; a larger key gets
	// its own. maxRequestBytes is the limit of a request.
	partBytes       = 1 << 20
	maxRequestBytes = 11 << 20
	// leasesAtOnce is how many leases go into a request.
	leasesAtOnce = 1000
)

// Destination is a namespace that keys are imported into. Only its methods about leases
// are safe for concurrent use.
type Destination struct {
	client *conclave.Client
	source string
	hold   time.Duration
	// at is the expected revision of the namespace.
	at conclave.Revision

	mu struct {
		sync.Mutex
		// held has the leases that are kept alive, with their TTLs.
		held map[conclave.LeaseID]time.Duration
	}
}

// NewDestination returns the client's namespace as the destination of a source.
func NewDestination(client *conclave.Client, source string, hold time.Duration) *Destination {
	d := &Destination{client: client, source: source, hold: hold}
	d.mu.held = make(map[conclave.LeaseID]time.Duration)
	return d
}

// Begin reads the state of the namespace, which the next import expects unchanged. It
// fails if the namespace has keys that were not imported.
func (d *Destination) Begin(ctx context.Context) (conclave.ImportStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	status, err := d.client.ImportStatus(ctx)
	if err != nil {
		return status, err
	}
	d.at = status.Revision
	if status.Source == "" {
		page, err := d.client.ExportKeys(ctx, "", "", 0, true)
		if err == nil && len(page.Keys) > 0 {
			err = &conclave.Error{Reason: "NAMESPACE_NOT_EMPTY", Revision: status.Revision, Message: "the namespace already contains keys"}
		}
		return status, err
	}
	return status, nil
}

// checkMine returns an error if the namespace was imported from another source, or was
// written to since. The service would refuse as well, but only after the first page.
func (d *Destination) checkMine(status conclave.ImportStatus) error {
	conflict := &conclave.Error{Reason: "IMPORT_CONFLICT", Revision: status.Revision}
	switch {
	case status.Source != d.source:
		conflict.Message = fmt.Sprintf("the namespace was imported from %s, not from %s", status.Source, d.source)
	case status.Revision != status.Imported:
		conflict.Message = fmt.Sprintf("the namespace was imported up to revision %d but is now at %d: it has been written to, or leases have expired",
			status.Imported, status.Revision)
	default:
		return nil
	}
	return conflict
}

// Admit is called once a destination is known to accept an import, before anything is written to
// it. It returns the client that writes.
type Admit func(context.Context) (*conclave.Client, error)

// admit calls an Admit, which may be nil.
func (d *Destination) admit(ctx context.Context, admit Admit) error {
	if admit == nil {
		return nil
	}
	client, err := admit(ctx)
	if err == nil {
		d.client = client
	}
	return err
}

// Revision returns the namespace's revision after the last import.
func (d *Destination) Revision() int64 { return int64(d.at) }

// write imports a batch at the expected revision.
func (d *Destination) write(ctx context.Context, batch conclave.ImportBatch) error {
	batch.Expected, batch.Hold = d.at, d.hold
	result, err := d.importKeys(ctx, batch)
	if err != nil {
		return err
	}
	d.at = result.Revision
	d.noteHeld(batch.Leases)
	return nil
}

// timeout is how long a request is retried, because a leader may change or a node
// restart.
const timeout = time.Minute

// importKeys sends one request.
func (d *Destination) importKeys(ctx context.Context, batch conclave.ImportBatch) (conclave.ImportResult, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	batch.Source = d.source
	return d.client.ImportKeys(ctx, batch)
}

// Apply imports the revisions that follow, and the leases that they need.
func (d *Destination) Apply(ctx context.Context, revisions []conclave.ImportedRevision, leases []conclave.StoredLease) error {
	for len(revisions) > 0 {
		n, size := 0, 0
		for n < len(revisions) && (n == 0 || size+sizeOf(revisions[n]) <= partBytes) {
			size += sizeOf(revisions[n])
			n++
		}
		next := slices.Clone(revisions[:n])
		if size > maxRequestBytes {
			var err error
			if next[0], err = d.condensed(ctx, next[0]); err != nil {
				return err
			}
		}
		if err := d.write(ctx, conclave.ImportBatch{Revisions: next, Leases: leases}); err != nil {
			return err
		}
		revisions, leases = revisions[n:], nil
	}
	return nil
}

// changeBytes is about the size of a change without its key and value.
const changeBytes = 48

func sizeOf(revision conclave.ImportedRevision) int {
	size := changeBytes
	for _, change := range revision.Changes {
		size += changeBytes + len(change.Delete) + len(change.To)
		if change.Put != nil {
			size += len(change.Put.Key) + len(change.Put.Value)
		}
	}
	return size
}

// Digest reads all keys of a span at a revision. It calls progress with how many it has
// read.
func (d *Destination) Digest(ctx context.Context, span Span, revision int64, progress func(keys int64)) (archive.Digest, error) {
	return digest(ctx, NewSource(d.client, span, conclave.Revision(revision)), progress)
}

// digest reads all keys of a source.
func digest(ctx context.Context, source archive.Source, progress func(keys int64)) (sum archive.Digest, err error) {
	var from []byte
	for more := true; more; {
		var page []archive.Key
		page, more, err = source.Keys(ctx, from)
		if err != nil {
			return sum, err
		}
		for i := range page {
			sum.Add(&page[i])
		}
		if len(page) == 0 {
			break
		}
		from = append(slices.Clone(page[len(page)-1].Key), 0)
		progress(sum.Count())
	}
	return sum, nil
}

const (
	// leaseMemory is the memory of a lease, and leasedKeyMemory that of an attached key without its name.
	leaseMemory     = 400
	leasedKeyMemory = 125
)

// Size estimates what the contents of an archive take on each node that stores them.
type Size struct{ Memory, Disk int64 }

// add counts a block of an archive. Nodes compress with Snappy or MinLZ, whose output can be a tenth larger.
func (s *Size) add(keys []archive.Key, leases []archive.Lease) {
	s.Memory += int64(len(leases)) * leaseMemory
	var block []byte
	for _, k := range keys {
		block = append(append(block, k.Key...), k.Value...)
		if k.Lease != 0 {
			s.Memory += int64(leasedKeyMemory + len(k.Key))
		}
	}
	s.Disk += int64(len(snappy.Encode(nil, block)))
}
