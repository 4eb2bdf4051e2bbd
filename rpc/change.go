package rpc

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/pipeline"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// change is a mutating call in two halves: the command to propose, and the response
// to its result. In between, calls that arrived together are proposed together.
type change[Res procedures.Message] struct {
	// of is the request, for its namespace and request id.
	of      mutation
	command *logv1.Command
	// respond is not called for refused commands.
	respond func(*logv1.Result) Res
	// followUp, if set, replaces respond: the response comes from a read of this node's state,
	// once that includes the command.
	followUp func(*logv1.Result) question[Res]

	// Set for calls that may join a wait queue: the ticket in a result, 0 for none, and the
	// response once it is granted.
	ticket  func(*logv1.Result) int64
	granted func(*logv1.Result, *queryv1.TicketEvent) Res
	// If allowEmpty is set, a wait that times out returns the response in empty instead of an error.
	allowEmpty bool
	empty      Res
}

// harmless is a request without a request ID, because repeating it does no harm.
type harmless struct {
	namespaced interface{ GetNamespace() string }
}

func (h harmless) GetNamespace() string              { return h.namespaced.GetNamespace() }
func (harmless) GetRequestId() *conclavev1.RequestId { return nil }

// endsEmpty reports whether a wait that ended with an error has an empty response instead.
func (c change[Res]) endsEmpty(err error) bool {
	return c.allowEmpty && apierror.From(err).Info.GetReason() == conclavev1.ErrorReason_ERROR_REASON_WAIT_TIMEOUT
}

// mutate proposes one change and, if it has to join a wait queue, waits.
func mutate[Req, Res procedures.Message](ctx context.Context, s *core, req Req, plan func(Req) (change[Res], error)) (none Res, _ error) {
	c, err := plan(req)
	if err != nil {
		return none, err
	}
	result, where, err := s.propose(ctx, c.of, c.command)
	if err != nil {
		return none, err
	}
	if c.followUp != nil {
		q := c.followUp(result)
		answer, err := s.ask(ctx, where, api.ReadOptions{Serializable: true, MinIndex: result.GetIndex()}, q.query)
		if err != nil {
			return none, err
		}
		return q.respond(answer), nil
	}
	ticket := anyChange{ticket: c.ticket}.Ticket(result)
	if ticket == 0 {
		return c.respond(result), nil
	}
	grant, err := s.await(ctx, where, c.command, ticket, result)
	switch {
	case err == nil:
		return c.granted(result, grant), nil
	case c.endsEmpty(err):
		return c.empty, nil
	}
	return none, err
}

// question is a read in two halves, like change.
type question[Res procedures.Message] struct {
	namespace string
	query     *queryv1.Query
	// serializable allows an answer from this node's own state. minRevision is the
	// lowest revision of any answer.
	serializable bool
	minRevision  int64
	respond      func(*queryv1.Answer) Res
}

// inquire runs one query.
func inquire[Req, Res procedures.Message](ctx context.Context, s *core, req Req, plan func(Req) (question[Res], error)) (none Res, _ error) {
	q, err := plan(req)
	if err != nil {
		return none, err
	}
	where, err := s.cluster.Namespace(ctx, q.namespace)
	if err != nil {
		return none, apierror.Unanswered(ctx, err)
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
		return none, err
	}
	return q.respond(answer), nil
}

// anyChange and anyQuestion are those of a pipeline, whatever their responses are. On the generic types,
// their methods would be in the binary once for each procedure.
type (
	anyChange   change[procedures.Message]
	anyQuestion question[procedures.Message]
)

func (c change[Res]) untyped() anyChange {
	respond, followUp, granted := c.respond, c.followUp, c.granted
	out := anyChange{of: c.of, command: c.command, ticket: c.ticket, allowEmpty: c.allowEmpty, empty: c.empty}
	out.respond = func(result *logv1.Result) procedures.Message { return respond(result) }
	if followUp != nil {
		out.followUp = func(result *logv1.Result) question[procedures.Message] { return followUp(result).untyped() }
	}
	if granted != nil {
		out.granted = func(result *logv1.Result, end *queryv1.TicketEvent) procedures.Message { return granted(result, end) }
	}
	return out
}

func (q question[Res]) untyped() question[procedures.Message] {
	respond := q.respond
	return question[procedures.Message]{q.namespace, q.query, q.serializable, q.minRevision,
		func(answer *queryv1.Answer) procedures.Message { return respond(answer) }}
}

func (c anyChange) Namespace() string { return c.of.GetNamespace() }

func (c anyChange) Proposal(where api.Namespace) *logv1.Command {
	c.command.NamespaceId = where.ID
	c.command.RequestId = translate.RequestID(c.of.GetRequestId())
	return c.command
}

func (c anyChange) Ticket(result *logv1.Result) int64 {
	if c.ticket == nil {
		return 0
	}
	return c.ticket(result)
}

func (c anyChange) FollowUp(result *logv1.Result) pipeline.Question {
	if c.followUp == nil {
		return nil
	}
	return anyQuestion(c.followUp(result))
}

func (c anyChange) Response(result *logv1.Result) proto.Message {
	return c.respond(result)
}

func (c anyChange) Granted(result *logv1.Result, end *queryv1.TicketEvent) proto.Message {
	return c.granted(result, end)
}

func (c anyChange) Ungranted(err error) proto.Message {
	if !change[procedures.Message](c).endsEmpty(err) {
		return nil
	}
	return c.empty
}

func (q anyQuestion) Namespace() string { return q.namespace }

func (q anyQuestion) Query(where api.Namespace) *queryv1.Query {
	q.query.NamespaceId = where.ID
	return q.query
}

func (q anyQuestion) Local() bool { return q.serializable }

func (q anyQuestion) Response(answer *queryv1.Answer) (proto.Message, error) {
	if err := notBefore(answer, q.minRevision); err != nil {
		return nil, err
	}
	return q.respond(answer), nil
}
