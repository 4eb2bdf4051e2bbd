package shape_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/net/shape"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

func decodes() error { return nil }

// Both encodings admit the largest JSON values that users send, and reject denser ones.
func TestValues(t *testing.T) {
	list := func(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	for name, c := range map[string]struct {
		value string
		want  error
	}{
		"1 MiB of records":       {list(`{"id":12345,"name":"Ada Lovelace","active":true,"tags":["a","b"]}`, 15_000), nil},
		"100 levels":             {strings.Repeat(`{"nested level":`, 99) + "1" + strings.Repeat("}", 99), nil},
		"punctuation in strings": {list(`"\\\"`+strings.Repeat("[{,", 100)+`\\"`, 2000), nil},
		"only numbers":           {list("0", shape.MaxElements), shape.ErrTooComplex},
		"after an escape":        {`["\\",` + list("{}", shape.MaxElements) + "]", shape.ErrTooComplex},
		"600 levels":             {strings.Repeat("[", 600) + strings.Repeat("]", 600), shape.ErrTooComplex},
	} {
		text, request := []byte(`{"value":{"json":`+c.value+`}}`), &conclavev1.PutRequest{}
		testkit.Must(t, protojson.Unmarshal(text, request))
		encoded := testkit.Value(proto.Marshal(request))(t)
		for encoding, err := range map[string]error{"JSON": shape.Limit(0).JSON(text, decodes), "binary": shape.Limit(0).Binary(encoded, request, decodes)} {
			if !errors.Is(err, c.want) {
				t.Errorf("%s in %s: %v, want %v", name, encoding, err, c.want)
			}
		}
	}
}

func TestElements(t *testing.T) {
	for want, m := range map[int]proto.Message{
		0: &conclavev1.GetRequest{Key: strings.Repeat("\x2a\x00", 100)},
		3: &conclavev1.TxnRequest{Success: []*conclavev1.TxnOp{{}, {Op: &conclavev1.TxnOp_Put{Put: &conclavev1.PutRequest{}}}}},
		2: &conclavev1.EnqueueRequest{Headers: map[string]string{"a": "", "b": ""}},
		4: &conclavev1.CancelLocksRequest{Names: make([]string, 4)},
		9: &conclavev1.CancelJobsRequest{JobIds: make([]uint64, 64)},
	} {
		data := testkit.Value(proto.Marshal(m))(t)
		if got, err := shape.Elements(data, m); got != want || err != nil {
			t.Errorf("%v has %d elements (%v), want %d", m, got, err, want)
		}
		if n := testing.AllocsPerRun(10, func() { _, _ = shape.Elements(data, m) }); n != 0 {
			t.Errorf("%v: %v allocations", m, n)
		}
	}
}

// The generated decoders truncate a field's number, so they would find operations in this message.
func TestUnparsableMessage(t *testing.T) {
	operation := append(protowire.AppendVarint(nil, (1<<32+5)<<3|uint64(protowire.BytesType)), 0)
	if err := shape.Limit(0).Binary(bytes.Repeat(operation, 1000), &conclavev1.TxnRequest{}, decodes); err == nil {
		t.Error("the message is decoded")
	}
}

func TestOtherLimits(t *testing.T) {
	many := "[" + strings.Repeat("0,", shape.MaxElements) + "0]"
	testkit.Must(t, shape.Limit(2*shape.MaxElements).JSON([]byte(many), decodes))
	testkit.Must(t, shape.Limit(0).JSON([]byte(many+strings.Repeat(" ", 4<<20)), decodes))
	if err := shape.Limit(100).JSON([]byte(many[:2000]), decodes); !errors.Is(err, shape.ErrTooComplex) {
		t.Errorf("a lower limit: %v", err)
	}
	testkit.Must(t, shape.Limit(0).Envelope([]byte(`{"calls":[`+many+`]}`), 2, decodes))
	if err := shape.Limit(0).Envelope([]byte(`{"calls":`+many+`}`), 2, decodes); !errors.Is(err, shape.ErrTooComplex) {
		t.Errorf("an envelope with too many elements: %v", err)
	}
}
