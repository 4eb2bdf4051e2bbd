package sentence

import (
	"cmp"
	"strconv"

	"github.com/conclavehq/conclave/internal/api/leases"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/journal"
)

// Change describes a record of the journal that is not a current one.
func Change(r *logv1.HistoryRecord) *conclavev1.Sentence {
	ref, at, took := translate.ResourceRef(r.GetThing(), r.GetName()), Time(r.GetAtMs()), Millis(max(0, r.GetAtMs()-r.GetCard().GetSinceMs()))
	switch instance := strconv.Quote(r.GetInstanceId()); {
	case r.GetType() == logv1.HistoryRecord_TYPE_SUMMARY:
		return New("{} had {} in the {} until {}, of which {} ended abnormally", ref, Count(r.GetTally().GetCount(), "further change"), took, at, r.GetTally().GetLost())
	case r.GetType() == logv1.HistoryRecord_TYPE_STATUS:
		return New("the status of instance {} of service {} changed at {}: {}", instance, ref, at, cause(r))
	case r.GetThing() == logv1.Thing_THING_SERVICE:
		return New("instance {} of service {} at {}, registered by {}, ended at {} after {}: {}", instance, ref, r.GetAddress(), r.GetCard(), at, took, cause(r))
	case r.GetThing() == logv1.Thing_THING_PARTITION:
		return New("{} had partitions {} of group {} for {}, until {}: {}", r.GetCard(), journal.FormatPartitions(r), ref, took, at, cause(r))
	case r.GetThing() == logv1.Thing_THING_ELECTION:
		return New("{} led election {} for {}, until {}: {}", r.GetCard(), ref, took, at, cause(r))
	}
	return New("{} held mutex {} for {}, until {}: {}", r.GetCard(), ref, took, at, cause(r))
}

func cause(r *logv1.HistoryRecord) string {
	text := r.GetCause()
	if r.GetReason() == leases.Disconnected {
		return text + ", because it was disconnected"
	}
	if by := cmp.Or(r.GetUser(), r.GetActor()); by != "" {
		text += " by " + by
	}
	if r.GetReason() != "" {
		text += ", " + strconv.Quote(r.GetReason())
	}
	return text
}
