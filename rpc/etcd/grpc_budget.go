package etcd

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
)

const (
	// streamWindow is how much of a request may arrive before its handler reads it.
	streamWindow = 64 << 10
	// uploadTime is how long a request that is still arriving keeps others from being read.
	uploadTime = time.Second
)

// clientAddr is the address of a client, and its connection. grpc-go passes nothing else on to a call.
type clientAddr struct {
	net.Addr
	conn *budget.Conn
}

// RemoteAddr implements net.Conn.
func (c *routedConn) RemoteAddr() net.Addr {
	return clientAddr{c.Conn.RemoteAddr(), budget.Under(c.Conn)}
}

// connOf returns the connection of a call, or nil if it is the gateway's.
func connOf(ctx context.Context) *budget.Conn {
	if client, found := peer.FromContext(ctx); found {
		address, _ := client.Addr.(clientAddr)
		return address.conn
	}
	return nil
}

// openAccount returns a context with a new account for a call of grpc-go.
func (s *Server) openAccount(ctx context.Context) (context.Context, *budget.Account) {
	conn := connOf(ctx)
	conn.Carries(budget.GRPCBytes)
	account := s.config.Budget.Account(conn, budget.GRPCCallBytes)
	return budget.WithAccount(ctx, account), account
}

// uploading registers a service whose writes wait for memory before their request is read.
type uploading struct {
	*grpc.Server
	server *Server
}

// RegisterService implements grpc.ServiceRegistrar.
func (u uploading) RegisterService(desc *grpc.ServiceDesc, service any) {
	own := *desc
	own.Methods = slices.Clone(desc.Methods)
	for i, method := range own.Methods {
		if method.MethodName != "Put" && method.MethodName != "Txn" {
			continue
		}
		own.Methods[i].Handler = func(srv any, ctx context.Context, receive func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
			return method.Handler(srv, ctx, func(req any) error { return u.server.receiveWithin(ctx, receive, req) }, interceptor)
		}
	}
	u.Server.RegisterService(&own, service)
}

// receiveWithin receives a request, whose size grpc-go tells only afterwards.
func (s *Server) receiveWithin(ctx context.Context, receive func(any) error, req any) error {
	node, bound := s.config.Budget, s.config.Tuning.maxMessageBytes()
	account, size := node.Account(nil, budget.GRPCCallBytes+streamWindow/4), func() int { return node.Puts.Cost(bound) }
	defer account.Close()
	delayed := !account.TryUpload(size())
	if delayed {
		if err := account.Arrive(true); err != nil {
			return rejected(err)
		}
		if err := account.Upload(ctx, size); err != nil {
			return rejected(err)
		}
	}
	defer time.AfterFunc(uploadTime, account.Close).Stop()
	err := receive(req)
	if message, ok := req.(proto.Message); ok && err == nil {
		node.Observe(&node.Puts, bound, proto.Size(message), delayed)
	}
	return err
}

// encodedMessage is a response that codec passes on as it is.
type encodedMessage mem.BufferSlice

// encode encodes a response. grpc-go only queues it, so a large one has memory of its own until it is written.
func (s *Server) encode(ctx context.Context, response any) (encodedMessage, error) {
	whole, err := s.codec.Marshal(response)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "cannot encode the response: %v", err)
	}
	if budget.Free(whole.Len()) {
		return encodedMessage(whole), nil
	}
	conn := connOf(ctx)
	q := &queued{whole: whole, account: s.config.Budget.Account(conn, 0)}
	q.account.Transfer = conn.Transfer()
	q.account.Transfer.Begin()
	q.account.Settle(whole.Len())
	q.stop = conn.AfterClose(q.account.Close)
	var pieces mem.BufferSlice
	q.left.Store(1)
	for _, buffer := range whole {
		if piece := buffer.ReadOnlyData(); mem.IsBelowBufferPoolingThreshold(cap(piece)) { // its end would not be reported
			pieces = append(pieces, mem.SliceBuffer(bytes.Clone(piece)))
		} else {
			q.left.Add(1)
			pieces = append(pieces, mem.NewBuffer(&piece, q))
		}
	}
	q.Put(nil)
	return encodedMessage(pieces), nil
}

// queued is the pool of the pieces of one response.
type queued struct {
	mem.NopBufferPool
	whole   mem.BufferSlice
	account *budget.Account
	stop    func() bool
	left    atomic.Int64
}

// Put is called when a piece has been written or dropped.
func (q *queued) Put(*[]byte) {
	if q.left.Add(-1) == 0 {
		q.stop()
		q.account.Close()
		q.whole.Free()
	}
}

// chargedStream is a stream whose responses have memory until they are written.
type chargedStream struct {
	identifiedStream
	server *Server
}

// SendMsg implements grpc.ServerStream.
func (c chargedStream) SendMsg(response any) error {
	encoded, err := c.server.encode(c.ctx, response)
	if err != nil {
		return err
	}
	transfer := budget.AccountOf(c.ctx).Transfer // it waits while earlier responses are queued
	transfer.Begin()
	defer transfer.End()
	return c.identifiedStream.SendMsg(encoded)
}
