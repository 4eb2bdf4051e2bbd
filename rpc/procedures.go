package rpc

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/net/shape"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/pipeline"
)

// procedure is a unary call of the API, over Connect or over a pipeline.
type procedure struct {
	pipeline.Procedure
	// serve answers the unary call of Connect.
	serve func(ctx context.Context, s *core, req proto.Message) (proto.Message, error)
	// readBytes bounds its request; 0 means maxReadBytes.
	readBytes int
}

func newProcedure[Req, Res procedures.Message](of procedures.Procedure[Req, Res], serve func(context.Context, *core, Req) (Res, error)) *procedure {
	p := &procedure{Procedure: pipeline.Procedure{Number: of.Number, Path: of.Path, Request: *new(Req)}}
	p.serve = func(ctx context.Context, s *core, req proto.Message) (proto.Message, error) {
		return serve(ctx, s, req.(Req))
	}
	if field := p.Request.ProtoReflect().Descriptor().Fields().ByName("namespace"); field != nil {
		p.NamespaceField = field.Number()
	}
	return p
}

// changing returns a mutation that never waits.
func changing[Req, Res procedures.Message](of procedures.Procedure[Req, Res], plan func(Req) (change[Res], error)) *procedure {
	p := newProcedure(of, func(ctx context.Context, s *core, req Req) (Res, error) { return mutate(ctx, s, req, plan) })
	p.Change = func(data []byte) (pipeline.Change, error) {
		req, err := decode[Req](data)
		if err != nil {
			return nil, err
		}
		c, err := plan(req)
		return c.untyped(), err
	}
	return p
}

// waiting returns a mutation that may join a wait queue.
func waiting[Req, Res procedures.Message](of procedures.Procedure[Req, Res], plan func(Req) (change[Res], error)) *procedure {
	p := changing(of, plan)
	p.Waits = true
	return p
}

// asking returns a read.
func asking[Req, Res procedures.Message](of procedures.Procedure[Req, Res], plan func(Req) (question[Res], error)) *procedure {
	p := newProcedure(of, func(ctx context.Context, s *core, req Req) (Res, error) { return inquire(ctx, s, req, plan) })
	p.Question = func(data []byte) (pipeline.Question, error) {
		req, err := decode[Req](data)
		if err != nil {
			return nil, err
		}
		q, err := plan(req)
		return anyQuestion(q.untyped()), err
	}
	return p
}

// brief marks a read that takes hardly any time.
func brief(p *procedure) *procedure {
	p.Brief = true
	return p
}

// calling returns any other call.
func calling[Req, Res procedures.Message](of procedures.Procedure[Req, Res], handle func(context.Context, Req) (Res, error)) *procedure {
	p := newProcedure(of, func(ctx context.Context, _ *core, req Req) (Res, error) { return handle(ctx, req) })
	p.Call = func(ctx context.Context, data []byte) (proto.Message, error) {
		req, err := decode[Req](data)
		if err != nil {
			return nil, err
		}
		res, err := handle(ctx, req)
		if err != nil {
			return nil, err
		}
		return res, nil
	}
	return p
}

// polling returns a read that may wait for a change.
func polling[Req, Res procedures.Message](of procedures.Procedure[Req, Res], handle func(context.Context, Req) (Res, error)) *procedure {
	p := calling(of, handle)
	p.Waits = true
	return p
}

// decode decodes a request. It may share the memory of data.
func decode[Req procedures.Message](data []byte) (none Req, _ error) {
	req := wire.New(none)
	if err := shape.Limit(0).Binary(data, req, func() error { return wire.Decode(data, req) }); errors.Is(err, shape.ErrTooComplex) {
		return none, apierror.Unreadable(err)
	} else if err != nil {
		return none, apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT,
			"the request is not a %s", req.ProtoReflect().Descriptor().Name())
	}
	return req, nil
}

// newProcedures returns all unary calls. A test checks that none is missing.
func newProcedures(s *core, nodes clusterHandler, users authHandler, inspection *inspectHandler) []*procedure {
	return slices.Concat(
		kvCalls(), revertHandler{s}.calls(), leaseHandler{s}.calls(), mutexCalls(), electionHandler{s}.calls(),
		queueHandler{s}.calls(), registryHandler{s}.calls(), namespaceHandler{s}.calls(),
		nodes.calls(), transferHandler{s}.calls(), watchHandler{s}.calls(),
		users.calls(), rateCalls(), counterCalls(), scheduleHandler{s}.calls(), barrierCalls(), partitionCalls(),
		migrationHandler(users).calls(), inspection.calls(), placementHandler(users).calls(), upgradeHandler{s}.calls(),
		backupHandler{s}.calls(),
	)
}
