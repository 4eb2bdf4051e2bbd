package entry

import (
	"path"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Need is a right that a command or a query needs, and what for: the things of a kind with
// names in [Name, RangeEnd), where an empty RangeEnd means one name and one zero byte no
// upper bound.
type Need struct {
	Right          logv1.Right
	Thing          logv1.Thing
	Name, RangeEnd []byte
}

// Needs calls found for each right that an encoded command needs, whatever it will do: those
// of the operations of both branches of a transaction, too. A command that this program
// does not know needs what no user has.
func Needs(command []byte, found func(Need)) { commands().needs(command, found) }

// NeedsOfQuery calls found for each right that a query needs.
func NeedsOfQuery(query *queryv1.Query, found func(Need)) {
	q := query.ProtoReflect()
	body := q.WhichOneof(queryBody)
	if body == nil {
		found(Need{Right: logv1.Right_RIGHT_NOBODY})
		return
	}
	f, asked := (*queries())[body.Number()], q.Get(body).Message()
	need := Need{Right: f.needs, Thing: f.names.thing}
	need.Name, need.RangeEnd = f.names.in(asked)
	found(need)
	if f.below != nil { // there are marks in it
		encoded, err := encode(asked.Interface())
		if err != nil {
			found(Need{Right: logv1.Right_RIGHT_NOBODY})
			return
		}
		f.below.visit(encoded, found)
	}
}

// encode encodes a message without reflection, if it can.
func encode(m proto.Message) ([]byte, error) {
	if fast, ok := m.(interface {
		SizeVT() int
		MarshalToSizedBufferVT([]byte) (int, error)
	}); ok {
		encoded := make([]byte, fast.SizeVT())
		_, err := fast.MarshalToSizedBufferVT(encoded)
		return encoded, err
	}
	return proto.Marshal(m)
}

var queryBody = new(queryv1.Query).ProtoReflect().Descriptor().Oneofs().ByName("body")

// needs finds the needs of a message that is a command or a query. Its body is the one field
// with a mark.
func (t *fields) needs(message []byte, found func(Need)) {
	declared := false
	t.visit(message, func(need Need) {
		declared = true
		found(need)
	})
	if !declared {
		found(Need{Right: logv1.Right_RIGHT_NOBODY})
	}
}

func (t *fields) visit(message []byte, found func(Need)) {
	for _, f := range *t {
		if f != nil && f.otherwise != 0 && fieldOf(message, f.number) == nil {
			found(f.need(f.otherwise, message))
		}
	}
	t.each(message, func(f *field, value []byte) {
		switch {
		case f.needs != 0 && f.message:
			found(f.need(f.needs, value))
		case f.needs != 0:
			found(f.need(f.needs, message))
		}
		if f.below != nil {
			f.below.visit(value, found)
		}
	})
}

func (f *field) need(right logv1.Right, message []byte) Need {
	need := Need{Right: right, Thing: f.names.thing}
	need.Name, need.RangeEnd = f.names.of(message)
	return need
}

// names says where a message has the names of the things that it is about.
type names struct {
	thing logv1.Thing
	// The fields with the name, or the first one, and with the end of the range. 0: the
	// message is about all things.
	name, rangeEnd protoreflect.FieldDescriptor
	// The name is a prefix.
	prefix bool
}

// things has the kind of thing that the messages of a file are about.
var things = map[string]logv1.Thing{
	"kv.proto":        logv1.Thing_THING_KEY,
	"transfer.proto":  logv1.Thing_THING_KEY,
	"mutex.proto":     logv1.Thing_THING_MUTEX,
	"election.proto":  logv1.Thing_THING_ELECTION,
	"queue.proto":     logv1.Thing_THING_QUEUE,
	"registry.proto":  logv1.Thing_THING_SERVICE,
	"lease.proto":     logv1.Thing_THING_LEASE,
	"system.proto":    logv1.Thing_THING_CLUSTER,
	"placement.proto": logv1.Thing_THING_CLUSTER,
	"auth.proto":      logv1.Thing_THING_CLUSTER,
	"rate.proto":      logv1.Thing_THING_RATE,
	"counter.proto":   logv1.Thing_THING_COUNTER,
	"barrier.proto":   logv1.Thing_THING_BARRIER,
	"partition.proto": logv1.Thing_THING_PARTITION,
	"schedule.proto":  logv1.Thing_THING_QUEUE, // a schedule has the rights of the queue that is called like it
}

func namesOf(message protoreflect.MessageDescriptor) names {
	n := names{thing: things[path.Base(message.ParentFile().Path())]}
	if n.thing == logv1.Thing_THING_CLUSTER || n.thing == logv1.Thing_THING_LEASE {
		return n // rights to these are for all of them
	}
	for _, name := range []protoreflect.Name{"key", "name", "queue", "service", "prefix"} {
		if d := message.Fields().ByName(name); d != nil {
			n.name, n.prefix = d, name == "prefix"
			break
		}
	}
	n.rangeEnd = message.Fields().ByName("range_end")
	return n
}

// of returns the names that an encoded message is about.
func (n names) of(message []byte) (name, rangeEnd []byte) {
	if n.name != nil {
		name, _ = protowire.ConsumeBytes(fieldOf(message, n.name.Number()))
	}
	if n.rangeEnd != nil {
		rangeEnd, _ = protowire.ConsumeBytes(fieldOf(message, n.rangeEnd.Number()))
	}
	return n.span(name, rangeEnd)
}

// in returns the names that a message is about.
func (n names) in(message protoreflect.Message) (name, rangeEnd []byte) {
	switch {
	case n.name == nil:
	case n.name.Kind() == protoreflect.StringKind:
		name = []byte(message.Get(n.name).String())
	default:
		name = message.Get(n.name).Bytes()
	}
	if n.rangeEnd != nil {
		rangeEnd = message.Get(n.rangeEnd).Bytes()
	}
	return n.span(name, rangeEnd)
}

// span returns the range of names that the fields of a message mean.
func (n names) span(name, rangeEnd []byte) (from, to []byte) {
	switch {
	case len(name) == 0 && len(rangeEnd) == 0:
		return nil, []byte{0}
	case n.prefix:
		return name, PrefixEnd(name)
	}
	return name, rangeEnd
}

// PrefixEnd returns the end of the range of all names with a prefix: one zero byte if there
// is no upper bound.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xFF {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	return []byte{0}
}
