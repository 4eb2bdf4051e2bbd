package entry

import (
	"google.golang.org/protobuf/encoding/protowire"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

var (
	renewLeaseField = new(logv1.Command).ProtoReflect().Descriptor().Fields().ByName("renew_lease").Number()
	attachField     = new(logv1.RenewLease).ProtoReflect().Descriptor().Fields().ByName("attach").Number()
	routineField    = new(logv1.RenewLease).ProtoReflect().Descriptor().Fields().ByName("routine").Number()
	updateField     = new(logv1.Command).ProtoReflect().Descriptor().Fields().ByName("update_instance").Number()
)

// Urgency says how long a command may wait for others to share its log entry.
type Urgency byte

const (
	// Routine is a renewal that no caller waits for, or the poll of an instance.
	Routine Urgency = iota
	// Awaited is any other renewal that attaches no presence stream.
	Awaited
	// Urgent is every other command.
	Urgent
)

// UrgencyOf returns the urgency of an encoded command.
func UrgencyOf(encoded []byte) Urgency {
	if body, n := protowire.ConsumeBytes(fieldOf(encoded, updateField)); n > 0 {
		if update := new(logv1.UpdateInstance); update.UnmarshalVT(body) == nil && IsPoll(update) {
			return Routine
		}
	}
	switch renewal, n := protowire.ConsumeBytes(fieldOf(encoded, renewLeaseField)); {
	case n <= 0 || fieldOf(renewal, attachField) != nil:
		return Urgent
	case fieldOf(renewal, routineField) == nil:
		return Awaited
	}
	return Routine
}

// IsPoll reports whether an update changes nothing. An instance's owner sends one to learn of the changes by others,
// and a client of 0.7.0 does so in each renewal interval.
func IsPoll(update *logv1.UpdateInstance) bool {
	return update.GetLeaseId() != 0 && update.GetStatus() == 0 && update.Weight == nil && len(update.GetMetadata()) == 0 && update.GetCheckError() == ""
}

// Renewal returns the lease that an encoded command renews. It decodes no other command.
func Renewal(encoded []byte) (namespace uint32, lease int64, ok bool) {
	var command logv1.Command
	if fieldOf(encoded, renewLeaseField) == nil || command.UnmarshalVT(encoded) != nil {
		return 0, 0, false
	}
	return command.GetNamespaceId(), command.GetRenewLease().GetLeaseId(), true
}
