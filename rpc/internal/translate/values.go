package translate

import (
	"bytes"
	"encoding/json"
	"time"
	"unicode/utf8"
	"unsafe"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// ValueBytes returns what is stored for a value. JSON is stored as its compact
// text with sorted keys, so that equal values are equal bytes.
func ValueBytes(v *conclavev1.Value) []byte {
	switch kind := v.GetKind().(type) {
	case *conclavev1.Value_Text:
		// Not a copy: nobody changes a command's value.
		return unsafe.Slice(unsafe.StringData(kind.Text), len(kind.Text))
	case *conclavev1.Value_Bytes:
		return kind.Bytes
	case *conclavev1.Value_Json:
		var text bytes.Buffer
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		// A structure of the well-known type always encodes: validation has
		// refused what does not.
		if err := encoder.Encode(kind.Json.AsInterface()); err != nil {
			return nil
		}
		return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
	}
	return nil
}

// value shows stored bytes as text where they are text. It shares their memory.
func value(data []byte) *conclavev1.Value {
	if utf8.Valid(data) {
		return &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: unsafe.String(unsafe.SliceData(data), len(data))}}
	}
	return &conclavev1.Value{Kind: &conclavev1.Value_Bytes{Bytes: data}}
}

// Millis returns a duration in milliseconds, rounded up: a bound that the caller
// gave is never cut short.
func Millis(d *durationpb.Duration) int64 {
	return int64((d.AsDuration() + time.Millisecond - 1) / time.Millisecond)
}

// Duration returns a duration of ms milliseconds.
func Duration(ms int64) *durationpb.Duration {
	return durationpb.New(time.Duration(ms) * time.Millisecond)
}

// OptionalDuration returns a duration of ms milliseconds, or nil where it has no
// meaning: for 0 and less.
func OptionalDuration(ms int64) *durationpb.Duration {
	if ms <= 0 {
		return nil
	}
	return Duration(ms)
}

// WaitMillis returns a wait as the log has it: 0 for none, below 0 for as long as
// the session lives.
func WaitMillis(wait *durationpb.Duration, forever bool) int64 {
	if forever {
		return -1
	}
	return Millis(wait)
}

// Timestamp returns the time of so many Unix milliseconds, or nil for 0.
func Timestamp(ms int64) *timestamppb.Timestamp {
	if ms == 0 {
		return nil
	}
	return timestamppb.New(time.UnixMilli(ms))
}

// RequestID returns a request id for the log.
func RequestID(id *conclavev1.RequestId) *logv1.RequestId {
	if id == nil {
		return nil
	}
	return &logv1.RequestId{
		Client:    id.GetClient(),
		Sequence:  id.GetSequence(),
		DoneBelow: id.GetDoneBelow(),
	}
}

// LogCard returns a card for the log. It leaves Since out: apply stamps it.
func LogCard(c *conclavev1.Card) *logv1.Card {
	if c == nil {
		return nil
	}
	return &logv1.Card{
		Identity: c.GetIdentity(),
		Host:     c.GetHost(),
		Pid:      c.GetPid(),
		Purpose:  c.GetPurpose(),
		Labels:   c.GetLabels(),
	}
}

// Card returns a card of the log for the API.
func Card(c *logv1.Card) *conclavev1.Card {
	if c == nil {
		return nil
	}
	return &conclavev1.Card{
		Identity: c.GetIdentity(),
		Host:     c.GetHost(),
		Pid:      c.GetPid(),
		Purpose:  c.GetPurpose(),
		Since:    Timestamp(c.GetSinceMs()),
		Labels:   c.GetLabels(),
	}
}

// LogGuards returns guards for the log.
func LogGuards(guards []*conclavev1.Guard) []*logv1.Guard {
	var out []*logv1.Guard
	for _, g := range guards {
		switch hold := g.GetHold().(type) {
		case *conclavev1.Guard_Mutex:
			out = append(out, &logv1.Guard{Hold: &logv1.Guard_Mutex{Mutex: &logv1.MutexGuard{
				Name: hold.Mutex.GetName(), Token: hold.Mutex.GetToken(), Slot: hold.Mutex.GetSlot(),
			}}})
		case *conclavev1.Guard_Election:
			out = append(out, &logv1.Guard{Hold: &logv1.Guard_Election{Election: &logv1.ElectionGuard{
				Name: hold.Election.GetName(), Term: hold.Election.GetTerm(),
			}}})
		case *conclavev1.Guard_Claim:
			out = append(out, &logv1.Guard{Hold: &logv1.Guard_Claim{Claim: &logv1.ClaimGuard{
				Queue: hold.Claim.GetQueue(), JobId: hold.Claim.GetJobId(), Receipt: hold.Claim.GetReceipt(),
			}}})
		case *conclavev1.Guard_Partition:
			out = append(out, &logv1.Guard{Hold: &logv1.Guard_Partition{Partition: &logv1.PartitionGuard{
				Name: hold.Partition.GetName(), Partition: hold.Partition.GetPartition(), Token: hold.Partition.GetToken(),
			}}})
		}
	}
	return out
}

// Each translates the items of a list.
func Each[From, To any](list []From, translate func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	out := make([]To, len(list))
	for i, item := range list {
		out[i] = translate(item)
	}
	return out
}
