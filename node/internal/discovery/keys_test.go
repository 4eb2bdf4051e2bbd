package discovery

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// service has a complete cluster of one node. Its first token has expired.
type service struct {
	pb.UnimplementedKVServer
	pb.UnimplementedAuthServer
	loggedIn atomic.Bool
}

func (s *service) Authenticate(_ context.Context, req *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	switch {
	case req.GetPassword() != "right":
		return nil, rpctypes.ErrGRPCAuthFailed
	case s.loggedIn.Swap(true):
		return &pb.AuthenticateResponse{Token: "valid"}, nil
	}
	return &pb.AuthenticateResponse{Token: "expired"}, nil
}

func (s *service) Range(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	if strings.Join(metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC), "") != "valid" {
		return nil, rpctypes.ErrGRPCInvalidAuthToken
	}
	value := "a=u1"
	if bytes.HasSuffix(req.GetKey(), []byte("size")) {
		value = "1"
	}
	return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Value: []byte(value)}}}, nil
}

// An endpoint needs no scheme, an expired token is replaced, and a wrong password ends the wait.
func TestByToken(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, s := grpc.NewServer(), &service{}
	pb.RegisterKVServer(server, s)
	pb.RegisterAuthServer(server, s)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()

	var log bytes.Buffer
	self := Node{Name: "a", PeerURL: "u1", Log: zerolog.New(&log)}
	at := Service{Endpoints: []string{l.Addr().String()}, Token: "t", User: "u", Password: "right"}
	if got, err := ByToken(t.Context(), at, self); got != "a=u1" || err != nil || !strings.Contains(log.String(), "invalid auth token") {
		t.Errorf("%q, %v; the log has %s", got, err, &log)
	}
	at.Password = "wrong"
	if _, err := ByToken(t.Context(), at, self); err == nil || !strings.Contains(err.Error(), "--discovery-password") {
		t.Errorf("a wrong password: %v", err)
	}
	at.Endpoints = []string{"ftp://127.0.0.1:1"}
	if _, err := ByToken(t.Context(), at, self); err == nil || !strings.Contains(err.Error(), "must be HOST:PORT") {
		t.Errorf("another scheme: %v", err)
	}
}
