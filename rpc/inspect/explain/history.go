package explain

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// lastChange sets the sentence about the newest record of the name, or of one of its instances.
func (e *Explainer) lastChange(kind conclavev1.ResourceKind, instance string) {
	things, recorded := translate.RecordedThings(kind)
	if !recorded {
		return
	}
	if instance != "" {
		things = []logv1.Thing{logv1.Thing_THING_SERVICE}
	}
	for _, record := range e.Reader.HistoryIfKnown(&queryv1.GetHistory{Things: things, Names: []string{e.name}, Part: instance, Limit: 1, Complete: true}).GetRecords() {
		e.out.LastChange = sentence.Change(record)
	}
}
