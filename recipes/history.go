package recipes

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/election"
	"github.com/conclavehq/conclave/recipes/mutex"
	"github.com/conclavehq/conclave/recipes/partition"
	"github.com/conclavehq/conclave/recipes/registry"
)

// Present visits the holds, the term, the instances and the assignments of partitions that a name has now. They
// are described as the journal will record them.
func Present(r core.Reader, name string, visit func(*logv1.HistoryRecord)) {
	for _, present := range []func(core.Reader, string, func(*logv1.HistoryRecord)){mutex.Present, election.Present, registry.Present, partition.Present} {
		present(r, name, func(record *logv1.HistoryRecord) {
			record.Type, record.AtMs = logv1.HistoryRecord_TYPE_CURRENT, record.GetCard().GetSinceMs()
			record.Revision = max(record.Revision, record.Token)
			visit(record)
		})
	}
}
