package conversion

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/internal/format/archive"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// leasesPerCommand bounds the leases of one command.
const leasesPerCommand = 10_000

// writeAuth writes the users and roles. It reports whether authentication is to be enabled,
// which takes a secret that all founders share.
func writeAuth(draft *cluster.Draft, auth etcdauth.State, log zerolog.Logger) (enable bool, err error) {
	if auth.IsWithheld() {
		log.Warn().Msg("the snapshot was not saved by a cluster administrator, so it has no users: only a client certificate with CN=root can log in")
	}
	enable, auth.Enabled = auth.Enabled, false
	commands, warnings := auth.Commands(draft.Namespace(), nil)
	for _, warning := range warnings {
		log.Warn().Msg(warning)
	}
	for _, command := range commands {
		if err := draft.ApplySystem(command); err != nil {
			return false, fmt.Errorf("users and roles: %w", err)
		}
	}
	return enable, nil
}

// counts summarizes the written data.
type counts struct {
	keys   int64
	leases int
}

// writeKeys writes the keys and leases, with their revisions and versions.
func writeKeys(ctx context.Context, draft *cluster.Draft, file *boltfile.File, progress func(keys int64)) (written counts, err error) {
	leases, _, err := file.Leases(ctx, 0) // a file has one page
	if err != nil {
		return written, err
	}
	ttls := make(map[int64]time.Duration, len(leases))
	for _, lease := range leases {
		ttls[lease.ID] = lease.TTL
	}
	granted := make(map[int64]bool)
	grant := func(cmd *logv1.ImportKeys, id int64) {
		if id == 0 || granted[id] {
			return
		}
		granted[id] = true
		cmd.Leases = append(cmd.Leases, &logv1.ImportedLease{LeaseId: id, TtlMs: max(ttls[id], archive.OrphanTTL).Milliseconds()})
	}
	apply := func(cmd *logv1.ImportKeys) error {
		cmd.Source = "etcd"
		return draft.Apply(&logv1.Command{Body: &logv1.Command_ImportKeys{ImportKeys: cmd}})
	}

	from, revision := []byte{0}, int64(1)
	for more := true; more; revision = file.Revision {
		var page []archive.Key
		if page, more, err = file.Keys(ctx, from); err != nil {
			return written, err
		}
		part := &logv1.ImportPart{Revision: file.Revision, First: written.keys == 0, Last: !more, Key: from, RangeEnd: []byte{0}}
		if more {
			part.RangeEnd = append(slices.Clone(page[len(page)-1].Key), 0)
		}
		cmd := &logv1.ImportKeys{ExpectedRevision: revision, Part: part}
		for _, k := range page {
			grant(cmd, k.Lease)
			part.Keys = append(part.Keys, &logv1.KeyValue{
				Key: k.Key, Value: k.Value, CreateRevision: k.CreateRevision, ModRevision: k.ModRevision, Version: k.Version, LeaseId: k.Lease,
			})
		}
		if err := apply(cmd); err != nil {
			return written, err
		}
		from, written.keys = part.RangeEnd, written.keys+int64(len(page))
		progress(written.keys)
	}
	for batch := range slices.Chunk(leases, leasesPerCommand) {
		cmd := &logv1.ImportKeys{}
		for _, lease := range batch {
			grant(cmd, lease.ID)
		}
		if err := apply(cmd); err != nil {
			return written, err
		}
	}
	written.leases = len(granted)
	return written, nil
}
