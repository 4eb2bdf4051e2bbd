package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// decodedInPlace has the messages on which the product calls UnmarshalVTUnsafe: commands, and those of wire.Decode.
var decodedInPlace = []proto.Message{
	&logv1.Command{}, &conclavev1.PipelineRequest{}, &conclavev1.PipelineResponse{}, &conclavev1.WatchManyRequest{},
	&conclavev1.WatchManyResponse{}, &conclavev1.PutRequest{}, &conclavev1.GetRequest{}, &conclavev1.TxnRequest{},
	&conclavev1.ImportKeysRequest{}, &conclavev1.EnqueueRequest{},
}

var unsafeDecoder = regexp.MustCompile(`(?ms)^func \(m \*(\w+)\) UnmarshalVTUnsafe\(dAtA \[\]byte\) error \{\n.*?^\}\n`)

// trimDecoders removes UnmarshalVTUnsafe from all messages that the product does not decode in place.
// That saves a fifth of the generated code.
func trimDecoders() error {
	reached := make(map[protoreflect.FullName]bool)
	for _, m := range decodedInPlace {
		reach(m.ProtoReflect().Descriptor(), reached)
	}
	return filepath.WalkDir("proto/gen", func(path string, _ os.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_vtproto.pb.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		source = unsafeDecoder.ReplaceAllFunc(source, func(method []byte) []byte {
			parts := unsafeDecoder.FindSubmatch(method)
			name := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), "proto/gen/") + "." + string(parts[1])
			if reached[protoreflect.FullName(strings.NewReplacer("/", ".", "_", ".").Replace(name))] {
				return method
			}
			return nil
		})
		if !bytes.Contains(source, []byte("unsafe.")) {
			source = bytes.Replace(source, []byte("\tunsafe \"unsafe\"\n"), nil, 1)
		}
		return writeSource(path, source)
	})
}

// reach adds a message to reached, and all that it can contain.
func reach(m protoreflect.MessageDescriptor, reached map[protoreflect.FullName]bool) {
	if m == nil || reached[m.FullName()] {
		return
	}
	reached[m.FullName()] = true
	for i := range m.Fields().Len() {
		reach(m.Fields().Get(i).Message(), reached)
	}
}
