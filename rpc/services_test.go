package rpc

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// gRPC's health service and reflection know every service of the API.
func TestAllServicesAreListed(t *testing.T) {
	var declared []string
	protoregistry.GlobalFiles.RangeFilesByPackage("conclave.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			declared = append(declared, string(file.Services().Get(i).FullName()))
		}
		return true
	})
	slices.Sort(declared)
	if listed := slices.Sorted(slices.Values(services)); !slices.Equal(listed, declared) {
		t.Errorf("listed %v, declared %v", listed, declared)
	}
}
