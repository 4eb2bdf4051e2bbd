package pipeline

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// answers are replies that are sent together, and the load that they end.
type answers struct {
	pipe    *pipe
	began   time.Time
	replies []conclavev1.Reply
	bytes   int // of the replies
	// calls and size are the load of the calls.
	calls, size int
	// leader has the client URLs of the leader, if that is another node.
	leader []string
}

func (p *pipe) answers(began time.Time, expect int) *answers {
	return &answers{pipe: p, began: began, replies: make([]conclavev1.Reply, 0, expect)}
}

// add answers a call.
func (a *answers) add(procedure *Procedure, id uint64, size int, response proto.Message) {
	encoded, err := a.pipe.encode(response)
	if err != nil {
		a.fail(procedure, id, size, err)
		return
	}
	a.replies = append(a.replies, conclavev1.Reply{CallId: id, Response: encoded})
	a.account(procedure, id, size, len(encoded))
	procedure.ok(a.pipe.Edge, a.began)
}

// fail answers a call with the error that the unary call would return.
func (a *answers) fail(procedure *Procedure, id uint64, size int, err error) {
	f := a.pipe.Edge.Explain(procedure.Path, err)
	a.replies = append(a.replies, conclavev1.Reply{CallId: id, Error: f.CallError()})
	a.account(procedure, id, size, len(f.Message))
	a.pipe.Edge.Answered(procedure.Path, a.began, f.Code.String())
}

func (a *answers) account(procedure *Procedure, id uint64, size, bytes int) {
	if procedure.Waits {
		a.pipe.open.remove(id)
	}
	a.calls++
	a.size += size
	a.bytes += bytes
}

// encode encodes a response, without reflection if possible.
func (p *pipe) encode(response proto.Message) ([]byte, error) {
	if p.json {
		return protojson.Marshal(response)
	}
	if m, ok := response.(wire.Message); ok {
		return wire.Append(nil, m)
	}
	data, err := proto.Marshal(response)
	if err != nil {
		return nil, fmt.Errorf("pipeline: cannot encode a response: %w", err)
	}
	return data, nil
}
