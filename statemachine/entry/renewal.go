package entry

import logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"

var renewLeaseField = new(logv1.Command).ProtoReflect().Descriptor().Fields().ByName("renew_lease").Number()

// Renewal returns the lease that an encoded command renews. It decodes no other command.
func Renewal(encoded []byte) (namespace uint32, lease int64, ok bool) {
	var command logv1.Command
	if fieldOf(encoded, renewLeaseField) == nil || command.UnmarshalVT(encoded) != nil {
		return 0, 0, false
	}
	return command.GetNamespaceId(), command.GetRenewLease().GetLeaseId(), true
}
