package pipeline

import (
	"context"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// Procedure is a call that the pipeline can carry.
type Procedure struct {
	Number conclavev1.Procedure
	// Path is that of the unary call. Metrics and logs use it too.
	Path string
	// Request is the prototype of its requests.
	Request proto.Message
	// Exactly one of these is set: the first half of a call that is grouped with others,
	// the whole of a call that is not, or a stream. They may keep the request.
	Change   func(request []byte) (Change, error)
	Question func(request []byte) (Question, error)
	Call     func(ctx context.Context, request []byte) (proto.Message, error)
	Stream   func(ctx context.Context, request []byte, send func(proto.Message) error) error
	// Waits reports whether a call may wait, and can be canceled.
	Waits bool
	// Holder is set if each call keeps or releases what a session holds. Otherwise Holds, if set, reports whether
	// a request does. Such calls pass a full budget.
	Holder bool
	Holds  func(request []byte) bool
	// Brief reports whether a question that need not wait takes no longer than a change of
	// goroutines.
	Brief bool
	// NamespaceField is the number of the request's field that names the namespace, 0 if it has none.
	NamespaceField protowire.Number

	succeeded atomic.Pointer[func(began time.Time)]
}

// Change is a mutating call with a valid request.
type Change interface {
	Namespace() string
	// Proposal returns the command for the namespace.
	Proposal(where api.Namespace) *logv1.Command
	// Ticket returns the ticket in a result, or 0 if the call does not join a wait queue.
	Ticket(result *logv1.Result) int64
	// Response returns the response to a result, Granted that after a wait.
	Response(result *logv1.Result) proto.Message
	Granted(result *logv1.Result, end *queryv1.TicketEvent) proto.Message
}

// Optional is a Change whose wait may end without a grant, and yet without an error.
type Optional interface {
	// Ungranted returns the response to a wait that ended with an error, or nil if the call fails with it.
	Ungranted(err error) proto.Message
}

// Followed is a Change whose response may need a read after the commit.
type Followed interface {
	// FollowUp returns that read, or nil. It sees at least the state after the command.
	FollowUp(result *logv1.Result) Question
}

// followUp returns the read that a change needs after its commit, or nil.
func followUp(change Change, result *logv1.Result) Question {
	if followed, ok := change.(Followed); ok {
		return followed.FollowUp(result)
	}
	return nil
}

// Question is a read with a valid request.
type Question interface {
	Namespace() string
	Query(where api.Namespace) *queryv1.Query
	// Local reports whether this node's own state may answer.
	Local() bool
	// Response returns an error if the answer is older than the caller allows.
	Response(answer *queryv1.Answer) (proto.Message, error)
}

// share returns the namespace whose share of a budget an encoded request uses. It does not decode the
// request, so that a rejection is cheap.
func (p *Procedure) share(request []byte) string {
	var name []byte
	for len(request) > 0 {
		number, kind, size := protowire.ConsumeField(request)
		if size < 0 {
			break // decoding will reject it
		}
		if number == p.NamespaceField && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(request)
			name, _ = protowire.ConsumeBytes(request[tag:])
		}
		request = request[size:]
	}
	return budget.Namespace(string(name))
}

func (p *Procedure) holds(request []byte) bool { return p.Holder || p.Holds != nil && p.Holds(request) }

// ok counts a successful call.
func (p *Procedure) ok(e *edge.Edge, began time.Time) {
	count := p.succeeded.Load()
	if count == nil {
		found := e.Succeeded(p.Path)
		count = &found
		p.succeeded.Store(count)
	}
	(*count)(began)
}

// table maps numbers to procedures.
type table []*Procedure

func tableOf(procedures []*Procedure) table {
	var t table
	for _, p := range procedures {
		for int(p.Number) >= len(t) {
			t = append(t, nil)
		}
		t[p.Number] = p
	}
	return t
}

// unknown answers calls of newer clients.
var unknown = &Procedure{
	Path: conclavev1connect.PipelineServiceName + "/Unknown",
	Call: func(context.Context, []byte) (proto.Message, error) {
		return nil, &apierror.Error{
			Code:    connect.CodeUnimplemented,
			Message: "this node does not support the procedure; it may run an older version than the client",
			Info:    &conclavev1.ErrorInfo{},
		}
	},
}

func (t table) find(number conclavev1.Procedure) *Procedure {
	if number < 0 || int(number) >= len(t) || t[number] == nil {
		return unknown
	}
	return t[number]
}
