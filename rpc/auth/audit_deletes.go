package auth

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// maxAuditedRanges is how many of a transaction's ranges its record names.
const maxAuditedRanges = 16

// rangeDeletes collects the range deletes of a command that have removed keys or, if there is no
// result, may have.
type rangeDeletes struct {
	ranges  []*logv1.DeleteRange
	deleted int64
}

func (d *rangeDeletes) add(op *logv1.DeleteRange, result *logv1.DeleteRangeResult) {
	if len(op.GetRangeEnd()) > 0 && (result == nil || result.GetDeleted() > 0) {
		d.ranges, d.deleted = append(d.ranges, op), d.deleted+result.GetDeleted()
	}
}

func (d *rangeDeletes) addTxn(txn *logv1.Txn, result *logv1.TxnResult) {
	if result == nil || result.GetSucceeded() {
		d.addOps(txn.GetSuccess(), result.GetResults())
	}
	if !result.GetSucceeded() {
		d.addOps(txn.GetFailure(), result.GetResults())
	}
}

func (d *rangeDeletes) addOps(ops []*logv1.TxnOp, results []*logv1.TxnOpResult) {
	for i, op := range ops {
		var result *logv1.TxnOpResult
		if i < len(results) {
			result = results[i]
		}
		d.add(op.GetDeleteRange(), result.GetDeleteRange())
		d.addTxn(op.GetTxn(), result.GetTxn())
	}
}

func (d *rangeDeletes) describe() string {
	var parts []string
	for _, r := range d.ranges[:min(len(d.ranges), maxAuditedRanges)] {
		switch key, end := r.GetKey(), r.GetRangeEnd(); {
		case string(end) == "\x00" && string(key) <= "\x00":
			parts = append(parts, `prefix ""`)
		case bytes.Equal(end, entry.PrefixEnd(key)):
			parts = append(parts, fmt.Sprintf("prefix %.1024q", key))
		case string(end) == "\x00":
			parts = append(parts, fmt.Sprintf("keys from %.1024q", key))
		default:
			parts = append(parts, fmt.Sprintf("keys from %.1024q to %.1024q", key, end))
		}
	}
	if more := len(d.ranges) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return "delete " + strings.Join(parts, ", ")
}

// recordDeletes audits the range deletes of a command, and reports whether it had any.
func (p *proposal) recordDeletes(o api.Outcome) bool {
	cmd := p.cmds[o.Index]
	var d rangeDeletes
	d.add(cmd.GetDeleteRange(), o.Result.GetDeleteRange())
	d.addTxn(cmd.GetTxn(), o.Result.GetTxn())
	if len(d.ranges) == 0 {
		return false
	}
	var err error
	if d.deleted == 0 { // otherwise, a failed compare has only chosen the branch
		err = failure(o)
	}
	audit := p.guard.audit
	event := audit.begin(err)
	if event == nil {
		return true
	}
	where, _ := p.guard.cluster.LocalNamespaceByID(cmd.GetNamespaceId())
	event = event.Str("namespace", cmp.Or(where.Name, fmt.Sprint("@", cmd.GetNamespaceId())))
	if revision := o.Result.GetRevision(); d.deleted > 0 {
		event = event.Int64("deleted", d.deleted).Int64("previous_revision", revision-1).Int64("revision", revision)
	}
	audit.write(p.ctx, p.guard.table.Load(), event, d.describe())
	return true
}
