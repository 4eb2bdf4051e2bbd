package rpc

import (
	"context"
	"net/http"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/procedures"
	"github.com/conclavehq/conclave/internal/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/pipeline"
)

// procedure is a unary call of the API, over Connect or over a pipeline.
type procedure struct {
	pipeline.Procedure
	// handler answers the unary call of Connect.
	handler func(s *core, options ...connect.HandlerOption) http.Handler
	// readBytes bounds its request; 0 means maxReadBytes.
	readBytes int
}

// request is a request message that decodes without reflection.
type request[Req any] interface {
	*Req
	wire.Message
}

// changing returns a mutation that never waits.
func changing[Req, Res any, P request[Req]](of procedures.Procedure[Req, Res], plan func(*Req) (change[Res], error)) *procedure {
	return &procedure{
		Procedure: pipeline.Procedure{Number: of.Number, Path: of.Path, NamespaceField: namespaceField[Req](), Change: func(data []byte) (pipeline.Change, error) {
			req, err := decode[Req, P](data)
			if err != nil {
				return nil, err
			}
			return plan(req)
		}},
		handler: func(s *core, options ...connect.HandlerOption) http.Handler {
			return unary(of.Path, func(ctx context.Context, req *Req) (*Res, error) { return mutate(ctx, s, req, plan) }, options)
		},
	}
}

// standing returns a mutation that may wait in line.
func standing[Req, Res any, P request[Req]](of procedures.Procedure[Req, Res], plan func(*Req) (change[Res], error)) *procedure {
	p := changing[Req, Res, P](of, plan)
	p.Waits = true
	return p
}

// asking returns a read.
func asking[Req, Res any, P request[Req]](of procedures.Procedure[Req, Res], plan func(*Req) (question[Res], error)) *procedure {
	return &procedure{
		Procedure: pipeline.Procedure{Number: of.Number, Path: of.Path, NamespaceField: namespaceField[Req](), Question: func(data []byte) (pipeline.Question, error) {
			req, err := decode[Req, P](data)
			if err != nil {
				return nil, err
			}
			return plan(req)
		}},
		handler: func(s *core, options ...connect.HandlerOption) http.Handler {
			return unary(of.Path, func(ctx context.Context, req *Req) (*Res, error) { return inquire(ctx, s, req, plan) }, options)
		},
	}
}

// brief marks a read that takes hardly any time.
func brief(p *procedure) *procedure {
	p.Brief = true
	return p
}

// calling returns any other call.
func calling[Req, Res any, P request[Req]](of procedures.Procedure[Req, Res], handle func(context.Context, *Req) (*Res, error)) *procedure {
	return &procedure{
		Procedure: pipeline.Procedure{Number: of.Number, Path: of.Path, NamespaceField: namespaceField[Req](), Call: func(ctx context.Context, data []byte) (proto.Message, error) {
			req, err := decode[Req, P](data)
			if err != nil {
				return nil, err
			}
			res, err := handle(ctx, req)
			if err != nil {
				return nil, err
			}
			return any(res).(proto.Message), nil
		}},
		handler: func(_ *core, options ...connect.HandlerOption) http.Handler {
			return unary(of.Path, handle, options)
		},
	}
}

// polling returns a read that may wait for a change.
func polling[Req, Res any, P request[Req]](of procedures.Procedure[Req, Res], handle func(context.Context, *Req) (*Res, error)) *procedure {
	p := calling[Req, Res, P](of, handle)
	p.Waits = true
	return p
}

// namespaceField returns the number of a request's namespace field, 0 if it has none.
func namespaceField[Req any]() protowire.Number {
	if field := any(new(Req)).(proto.Message).ProtoReflect().Descriptor().Fields().ByName("namespace"); field != nil {
		return field.Number()
	}
	return 0
}

// decode decodes a request. Its strings share the memory of data.
func decode[Req any, P request[Req]](data []byte) (*Req, error) {
	req := new(Req)
	if err := P(req).UnmarshalVTUnsafe(data); err != nil {
		return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT,
			"the request is not a %s", any(req).(proto.Message).ProtoReflect().Descriptor().Name())
	}
	return req, nil
}

// newProcedures returns all unary calls. A test checks that none is missing.
func newProcedures(s *core, nodes clusterHandler, users authHandler, inspection *inspectHandler) []*procedure {
	return slices.Concat(
		kvCalls(), leaseHandler{s}.calls(), mutexCalls(), electionHandler{s}.calls(),
		queueHandler{s}.calls(), registryHandler{s}.calls(), namespaceHandler{s}.calls(),
		nodes.calls(), transferHandler{s}.calls(), watchHandler{s}.calls(),
		users.calls(), rateCalls(), counterCalls(), scheduleHandler{s}.calls(), barrierCalls(), partitionCalls(),
		migrationHandler(users).calls(), inspection.calls(), placementHandler(users).calls(), upgradeHandler{s}.calls(),
		backupHandler{s}.calls(),
	)
}
