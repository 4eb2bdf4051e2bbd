package migrate

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/format/archive"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Moment is the state of a client's namespace at one moment, as a source that is read once.
type Moment struct {
	archive.Source
	Header archive.Header

	client *conclave.Client
	digest archive.Digest
	leases int64
	report func(Report)
	done   Report
}

// Begin chooses the moment.
func Begin(ctx context.Context, client *conclave.Client, program string, report func(Report)) (*Moment, error) {
	// Read the keys at the revision of the leases, so that both are from one moment.
	first, err := client.ExportLeases(ctx, 0)
	if err != nil {
		return nil, err
	}
	cluster, _, err := client.Members(ctx)
	if err != nil {
		return nil, err
	}
	total, err := client.Range(ctx, "", conclave.WithPrefix(), conclave.CountOnly(), conclave.AtRevision(first.Revision))
	if err != nil {
		return nil, err
	}
	revision := int64(first.Revision)
	return &Moment{
		client: client,
		Source: NewSource(client, Span{}, first.Revision),
		Header: archive.Header{Cluster: cluster, Namespace: client.Namespace(), Revision: revision, Made: time.Now(), Program: program},
		done:   Report{Stage: Saving, Total: total.Count, Revision: revision, Head: revision},
		report: report,
	}, nil
}

// Keys implements archive.Source.
func (m *Moment) Keys(ctx context.Context, from []byte) ([]archive.Key, bool, error) {
	keys, more, err := m.Source.Keys(ctx, from)
	for i := range keys {
		m.digest.Add(&keys[i])
		m.done.Bytes += int64(len(keys[i].Key) + len(keys[i].Value))
	}
	m.done.Done += int64(len(keys))
	m.report(m.done)
	return keys, more, err
}

// Leases implements archive.Source.
func (m *Moment) Leases(ctx context.Context, after int64) ([]archive.Lease, bool, error) {
	leases, more, err := m.Source.Leases(ctx, after)
	m.leases += int64(len(leases))
	return leases, more, err
}

// Summary returns the counts of what was read.
func (m *Moment) Summary() archive.Summary {
	return archive.Summary{Keys: m.digest.Count(), Leases: m.leases, Digest: m.digest.Sum()}
}
