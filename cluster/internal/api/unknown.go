package api

import "google.golang.org/protobuf/reflect/protoreflect"

// HasUnknown reports whether a message has a field that this version does not know, at any depth.
func HasUnknown(m protoreflect.Message) bool {
	found := len(m.GetUnknown()) > 0
	m.Range(func(d protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case d.Message() == nil || d.IsMap():
		case d.IsList():
			for i := range v.List().Len() {
				found = found || HasUnknown(v.List().Get(i).Message())
			}
		default:
			found = found || HasUnknown(v.Message())
		}
		return !found
	})
	return found
}
