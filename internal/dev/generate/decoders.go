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

// The parts of a generated decoder that repeat for each field.
const (
	failure    = `\s+if [^{]+\{\s+return [^\n]+\s+\}`
	varintLoop = `\s+for shift := uint\(0\); ; shift \+= 7 \{` + failure + failure +
		`\s+b := dAtA\[iNdEx\]\s+iNdEx\+\+\s+(\S+) \|= (\S+)\(b&0x7F\) << shift\s+if b < 0x80 \{\s+break\s+\}\s+\}`
	advance = "\nif bad != nil {\nreturn bad\n}\niNdEx = next"
)

// sharedParts replaces them with calls of package decode, which makes the binary 2 MB smaller.
var sharedParts = []struct {
	generated *regexp.Regexp
	shared    string
}{
	{
		regexp.MustCompile(`if wireType != 0 \{\s+return [^\n]+\s+\}\s+(m\.\w+ = 0|var v \S+)` + varintLoop),
		"$1\nvalue, next, bad := decode.Varint(dAtA, iNdEx, wire)" + advance + "\n$2 = $3(value)",
	},
	{
		regexp.MustCompile(`if wireType != 2 \{\s+return [^\n]+\s+\}\s+var \w+ \w+` + varintLoop + `(?:\s+intStringLen := int\(stringLen\))?` +
			failure + `\s+postIndex := iNdEx \+ \w+` + failure + failure),
		"next, postIndex, bad := decode.Bytes(dAtA, iNdEx, wire)" + advance,
	},
	{regexp.MustCompile(`\bintStringLen\b`), "postIndex-iNdEx"},
	{regexp.MustCompile(`fmt\.Errorf\("proto: .*`), "decode.BadTag(wire)"},
	{regexp.MustCompile(`fmt "fmt"`), `decode "github.com/conclavehq/conclave/proto/internal/decode"`},
}

// trimDecoders removes UnmarshalVTUnsafe from all messages that the product does not decode in place, which saves a
// fifth of the generated code. It shortens the other decoders.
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
		for _, part := range sharedParts {
			source = part.generated.ReplaceAll(source, []byte(part.shared))
		}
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
