package rpc

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/pipeline"
	"github.com/conclavehq/conclave/rpc/translate"
)

// change is a mutating call in two halves: the command to propose, and the response
// to its result. In between, calls that arrived together are proposed together.
type change[Res any] struct {
	// of is the request, for its namespace and request id.
	of      mutation
	command *logv1.Command
	// respond is not called for refused commands.
	respond func(*logv1.Result) *Res
	// followUp, if set, replaces respond: the response comes from a read of this node's state,
	// once that includes the command.
	followUp func(*logv1.Result) question[Res]

	// Set for calls that may wait in line: the ticket in a result, 0 for none, and the
	// response once it is granted.
	ticket  func(*logv1.Result) int64
	granted func(*logv1.Result, *queryv1.TicketEvent) *Res
	// allowEmpty makes the timeout of a wait an empty response.
	allowEmpty bool
}

// endsEmpty reports whether a wait that ended with an error has an empty response instead.
func (c change[Res]) endsEmpty(err error) bool {
	return c.allowEmpty && apierror.From(err).Info.GetReason() == conclavev1.ErrorReason_ERROR_REASON_WAIT_TIMEOUT
}

// mutate proposes one change and, if it has to wait in line, waits.
func mutate[Req, Res any](ctx context.Context, s *core, req *Req, plan func(*Req) (change[Res], error)) (*Res, error) {
	c, err := plan(req)
	if err != nil {
		return nil, err
	}
	result, where, err := s.propose(ctx, c.of, c.command)
	if err != nil {
		return nil, err
	}
	if c.followUp != nil {
		q := c.followUp(result)
		answer, err := s.ask(ctx, where, cluster.ReadOptions{Serializable: true, MinIndex: result.GetIndex()}, q.query)
		if err != nil {
			return nil, err
		}
		return q.respond(answer), nil
	}
	ticket := c.Place(result)
	if ticket == 0 {
		return c.respond(result), nil
	}
	grant, err := s.await(ctx, where, c.command, ticket, result.GetIndex())
	switch {
	case err == nil:
		return c.granted(result, grant), nil
	case c.endsEmpty(err):
		return new(Res), nil
	}
	return nil, err
}

// question is a read in two halves, like change.
type question[Res any] struct {
	namespace string
	query     *queryv1.Query
	// serializable allows an answer from this node's own state. minRevision is the
	// lowest revision of any answer.
	serializable bool
	minRevision  int64
	respond      func(*queryv1.Answer) *Res
}

// inquire runs one query.
func inquire[Req, Res any](ctx context.Context, s *core, req *Req, plan func(*Req) (question[Res], error)) (*Res, error) {
	q, err := plan(req)
	if err != nil {
		return nil, err
	}
	where, err := s.cluster.Namespace(ctx, q.namespace)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	if q.serializable {
		answer, err := s.ask(ctx, where, local, q.query)
		if err == nil && answer.GetRevision() >= q.minRevision {
			return q.respond(answer), nil
		}
		// A refusal may come from an old state, too: a revision that has not
		// happened here yet.
	}
	answer, err := s.ask(ctx, where, linearizable, q.query)
	if err == nil {
		err = notBefore(answer, q.minRevision)
	}
	if err != nil {
		return nil, err
	}
	return q.respond(answer), nil
}

// The methods make changes and questions those of a pipeline, whatever their
// responses are.

func (c change[Res]) Namespace() string { return c.of.GetNamespace() }

func (c change[Res]) Proposal(where cluster.Namespace) *logv1.Command {
	c.command.NamespaceId = where.ID
	c.command.RequestId = translate.RequestID(c.of.GetRequestId())
	return c.command
}

func (c change[Res]) Place(result *logv1.Result) int64 {
	if c.ticket == nil {
		return 0
	}
	return c.ticket(result)
}

func (c change[Res]) FollowUp(result *logv1.Result) pipeline.Question {
	if c.followUp == nil {
		return nil
	}
	return c.followUp(result)
}

func (c change[Res]) Response(result *logv1.Result) proto.Message {
	return any(c.respond(result)).(proto.Message)
}

func (c change[Res]) Granted(result *logv1.Result, end *queryv1.TicketEvent) proto.Message {
	return any(c.granted(result, end)).(proto.Message)
}

func (c change[Res]) Ungranted(err error) proto.Message {
	if !c.endsEmpty(err) {
		return nil
	}
	return any(new(Res)).(proto.Message)
}

func (q question[Res]) Namespace() string { return q.namespace }

func (q question[Res]) Query(where cluster.Namespace) *queryv1.Query {
	q.query.NamespaceId = where.ID
	return q.query
}

func (q question[Res]) Local() bool { return q.serializable }

func (q question[Res]) Response(answer *queryv1.Answer) (proto.Message, error) {
	if err := notBefore(answer, q.minRevision); err != nil {
		return nil, err
	}
	return any(q.respond(answer)).(proto.Message), nil
}
