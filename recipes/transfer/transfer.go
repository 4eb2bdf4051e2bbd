package transfer

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// metaImport is the field of keys.Meta that holds the ImportRecord.
const metaImport = 0x12

// maxHold is the most time that an import may add to leases.
const maxHold = 24 * 60 * 60 * 1000

func importKey(r core.Reader) []byte {
	return keys.U8(keys.Prefix(r.Namespace(), keys.Meta), metaImport)
}

// ImportKeys imports keys with the revisions, versions and leases that they have in
// another store, so that clients can continue with revisions of that store.
func ImportKeys(tx core.Tx, cmd *logv1.ImportKeys) (*logv1.ImportKeysResult, *logv1.Refusal) {
	im := &importing{tx: tx, cmd: cmd, current: int64(tx.Revision()), result: &logv1.ImportKeysResult{}}
	im.known = core.Load(tx, importKey(tx), &im.record)
	for _, step := range []func() *logv1.Refusal{im.check, im.leases, im.part, im.revisions} {
		if refusal := step(); refusal != nil {
			return nil, refusal
		}
	}
	im.endLeases()
	if im.moves() {
		im.record.Source = cmd.GetSource()
		im.record.Revision = int64(tx.Revision())
		core.Save(tx, importKey(tx), &im.record)
	}
	return im.result, nil
}

// importing is a running ImportKeys.
type importing struct {
	tx  core.Tx
	cmd *logv1.ImportKeys
	// current is the namespace's revision before the command.
	current int64
	record  storagev1.ImportRecord
	known   bool
	result  *logv1.ImportKeysResult
}

// moves reports whether the command is about more than leases.
func (im *importing) moves() bool {
	return im.cmd.GetPart() != nil || len(im.cmd.GetRevisions()) > 0
}

// check refuses if the namespace is not as the import expects, e.g. after another
// write: to continue would mix two histories.
func (im *importing) check() *logv1.Refusal {
	switch {
	case im.cmd.GetSource() == "":
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "an import names its source")
	case im.cmd.GetPart() != nil && len(im.cmd.GetRevisions()) > 0:
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "an import is a part of a copy, or revisions that follow it, not both")
	case im.cmd.GetHoldMs() < 0 || im.cmd.GetHoldMs() > maxHold:
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "leases are not held for %d ms but for 0 to %d ms", im.cmd.GetHoldMs(), maxHold)
	case !im.known && !im.cmd.GetPart().GetFirst():
		return im.conflict("nothing was imported yet; an import begins with the first part of a copy")
	case im.known && im.record.GetSource() != im.cmd.GetSource():
		return im.conflict("the namespace was imported from %s and not from %s", im.record.GetSource(), im.cmd.GetSource())
	case !im.moves():
		return nil
	case im.known && im.record.GetRevision() != im.current:
		return im.conflict("the namespace was imported up to revision %d and is at %d now: somebody has written to it since, or leases ran out",
			im.record.GetRevision(), im.current)
	case im.cmd.GetExpectedRevision() != im.current:
		return im.conflict("the namespace is at revision %d and not at %d", im.current, im.cmd.GetExpectedRevision())
	}
	return nil
}

func beyond(revision int64) *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "revision %d is above %d, the highest that can be imported", revision, int64(core.MaxRevision))
}

// conflict refuses an import because the namespace is not as it expects.
func (im *importing) conflict(format string, args ...any) *logv1.Refusal {
	return im.about(logv1.Reason_REASON_IMPORT_CONFLICT, format, args...)
}

func (im *importing) about(reason logv1.Reason, format string, args ...any) *logv1.Refusal {
	refusal := core.Refuse(reason, format, args...)
	refusal.Revision = im.current
	return refusal
}

// hasKeys reports whether the namespace has any keys.
func hasKeys(r core.Reader) bool {
	page, _ := r.Export(&queryv1.ExportKeys{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 1})
	return len(page.GetKvs()) > 0
}

// GetImport returns how far the namespace was imported.
func GetImport(r core.Reader, _ *queryv1.GetImport) (*queryv1.GetImportResult, *logv1.Refusal) {
	var rec storagev1.ImportRecord
	core.Load(r, importKey(r), &rec)
	return &queryv1.GetImportResult{
		Source: rec.GetSource(), Revision: rec.GetRevision(), Complete: rec.GetComplete(),
	}, nil
}

// ExportKeys returns a page of keys.
func ExportKeys(r core.Reader, q *queryv1.ExportKeys) (*queryv1.ExportKeysResult, *logv1.Refusal) {
	return r.Export(q)
}
