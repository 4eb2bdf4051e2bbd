package pipeline

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/jsoncodec"
)

// answers are replies that are sent together, and the load that they end.
type answers struct {
	pipe    *pipe
	began   time.Time
	replies []conclavev1.Reply
	bytes   int // of the replies
	// holds is the memory of the large replies. The others have smallBytes, for which small is memory.
	holds      []budget.Hold
	smallBytes int
	small      budget.Hold
	// sent, if set, is closed when the answers are sent or dropped.
	sent chan struct{}
	// calls and size are the load of the calls.
	calls, size int
	// leader has the client URLs of the leader, if that is another node.
	leader []string
}

func (p *pipe) answers(began time.Time, expect int) *answers {
	return &answers{pipe: p, began: began, replies: make([]conclavev1.Reply, 0, expect)}
}

// add answers a call, and takes over the memory for its response, which may be none.
func (a *answers) add(procedure *Procedure, id uint64, size int, response proto.Message, hold budget.Hold) {
	encoded, err := a.pipe.encode(response)
	if err != nil {
		hold.Release()
		a.fail(procedure, id, size, err)
		return
	}
	a.replies = append(a.replies, conclavev1.Reply{CallId: id, Response: encoded})
	a.account(procedure, id, size, len(encoded))
	if cost := budget.Response(len(encoded), 0); !budget.Free(cost) {
		a.holds, a.smallBytes = append(a.holds, a.pipe.Budget.Force(cost)), a.smallBytes-len(encoded)
	}
	hold.Release() // the response is in memory only as it is encoded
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
	a.smallBytes += bytes + messageCost
}

// release releases the memory of answers, which may be nil.
func (a *answers) release() {
	if a == nil {
		return
	}
	for _, hold := range a.holds {
		hold.Release()
	}
	if a.small.Release(); a.sent != nil {
		close(a.sent)
	}
}

// encode encodes a response, without reflection if possible.
func (p *pipe) encode(response proto.Message) ([]byte, error) {
	if p.json {
		return jsoncodec.Encode(response)
	}
	return wire.Encode(response)
}
