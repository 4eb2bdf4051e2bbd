package decode_test

import (
	"math"
	"testing"

	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func TestDecodersReadWhatWasEncoded(t *testing.T) {
	want := &logv1.Command{NamespaceId: math.MaxUint32, Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{
		LeaseId: math.MinInt64, TtlMs: 127, Card: &logv1.Card{Identity: string(make([]byte, 300)), Labels: map[string]string{"k": "v"}},
	}}}
	encoded, err := proto.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	for name, decode := range map[string]func(*logv1.Command, []byte) error{"copying": (*logv1.Command).UnmarshalVT, "in place": (*logv1.Command).UnmarshalVTUnsafe} {
		for size := range len(encoded) + 1 {
			got, reference := new(logv1.Command), new(logv1.Command)
			err, wantErr := decode(got, encoded[:size]), proto.Unmarshal(encoded[:size], reference)
			if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, reference) {
				t.Errorf("%s, %d bytes: %v, %v", name, size, got, err)
			}
		}
	}
}

func TestDecodersRejectMalformedFields(t *testing.T) {
	for name, data := range map[string]string{
		"an integer for a string": "\x08\x01",
		"a string for an integer": "\x12\x00",
		"an integer of 11 bytes":  "\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
		"a negative length":       "\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
		"a length that overflows": "\x0a\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
		"field 0":                 "\x00\x00",
		"the end of a group":      "\x0c",
	} {
		if new(logv1.CancelRequest).UnmarshalVT([]byte(data)) == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}
