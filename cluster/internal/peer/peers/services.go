package peers

import (
	"context"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

var callOptions = []connect.ClientOption{connect.WithReadMaxBytes(MaxMessage), connect.WithAcceptCompression("gzip", nil, nil)}

// services is the client of all services of one node. The generated clients would make the binary larger; see wire.Any.
type services struct {
	http *http.Client
	url  string
}

func (s services) at(path string) string { return strings.TrimRight(s.url, "/") + path }

func unary[Res, Req proto.Message](ctx context.Context, s services, path string, req Req) (Res, error) {
	return wire.NewClient[Req, Res](s.http, s.at(path), callOptions...).Call(ctx, req)
}

func streaming[Req, Res any](s services, path string) *connect.Client[Req, Res] {
	return connect.NewClient[Req, Res](s.http, s.at(path), callOptions...)
}

func (s services) Identify(ctx context.Context, req *peerv1.IdentifyRequest) (*peerv1.IdentifyResponse, error) {
	return unary[*peerv1.IdentifyResponse](ctx, s, peerv1connect.PeerServiceIdentifyProcedure, req)
}

func (s services) Hash(ctx context.Context, req *peerv1.HashRequest) (*peerv1.HashResponse, error) {
	return unary[*peerv1.HashResponse](ctx, s, peerv1connect.PeerServiceHashProcedure, req)
}

func (s services) Status(ctx context.Context, req *peerv1.StatusRequest) (*peerv1.StatusResponse, error) {
	return unary[*peerv1.StatusResponse](ctx, s, peerv1connect.PeerServiceStatusProcedure, req)
}

func (s services) TransferLeader(ctx context.Context, req *peerv1.TransferLeaderRequest) (*peerv1.TransferLeaderResponse, error) {
	return unary[*peerv1.TransferLeaderResponse](ctx, s, peerv1connect.PeerServiceTransferLeaderProcedure, req)
}

func (s services) Poll(ctx context.Context, req *peerv1.PollRequest) (*peerv1.PollResponse, error) {
	return unary[*peerv1.PollResponse](ctx, s, peerv1connect.FailoverServicePollProcedure, req)
}

func (s services) Quarantine(ctx context.Context, req *peerv1.QuarantineRequest) (*peerv1.QuarantineResponse, error) {
	return unary[*peerv1.QuarantineResponse](ctx, s, peerv1connect.RepairServiceQuarantineProcedure, req)
}

func (s services) Approve(ctx context.Context, req *peerv1.ApproveRequest) (*peerv1.ApproveResponse, error) {
	return unary[*peerv1.ApproveResponse](ctx, s, peerv1connect.RepairServiceApproveProcedure, req)
}

func (s services) Pin(ctx context.Context, req *peerv1.PinRequest) (*peerv1.PinResponse, error) {
	return unary[*peerv1.PinResponse](ctx, s, peerv1connect.ReplicaServicePinProcedure, req)
}

func (s services) Propose(ctx context.Context) (*connect.BidiStreamForClientSimple[peerv1.ProposeRequest, peerv1.ProposeResponse], error) {
	return streaming[peerv1.ProposeRequest, peerv1.ProposeResponse](s, peerv1connect.PeerServiceProposeProcedure).CallBidiStreamSimple(ctx)
}

func (s services) Read(ctx context.Context) (*connect.BidiStreamForClientSimple[peerv1.ReadRequest, peerv1.ReadResponse], error) {
	return streaming[peerv1.ReadRequest, peerv1.ReadResponse](s, peerv1connect.ReplicaServiceReadProcedure).CallBidiStreamSimple(ctx)
}

func (s services) Follow(ctx context.Context) (*connect.BidiStreamForClientSimple[peerv1.FollowRequest, peerv1.FollowResponse], error) {
	return streaming[peerv1.FollowRequest, peerv1.FollowResponse](s, peerv1connect.ReplicaServiceFollowProcedure).CallBidiStreamSimple(ctx)
}

func (s services) Save(ctx context.Context, req *peerv1.SaveRequest) (*connect.ServerStreamForClient[peerv1.SaveResponse], error) {
	return streaming[peerv1.SaveRequest, peerv1.SaveResponse](s, peerv1connect.ReplicaServiceSaveProcedure).CallServerStream(ctx, connect.NewRequest(req))
}
