package discovery

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Service is a running cluster at which the nodes of a new one register.
type Service struct {
	// Endpoints are URLs or HOST:PORT. Those without a scheme use TLS if WantsTLS is set.
	Endpoints []string
	TLS       *tls.Config
	WantsTLS  bool
	// Token names the new cluster.
	Token          string
	User, Password string
}

// ByToken finds the nodes at a running cluster, under a token.
func ByToken(ctx context.Context, service Service, self Node) (_ string, err error) {
	k := &keys{Service: service, prefix: "/_etcd/registry/" + service.Token}
	defer func() {
		for _, conn := range k.conns {
			err = errors.Join(err, conn.Close())
		}
	}()
	for _, endpoint := range service.Endpoints {
		conn, err := service.connect(endpoint)
		if err != nil {
			return "", err
		}
		k.conns = append(k.conns, conn)
	}
	if len(k.conns) == 0 {
		return "", errors.New("--discovery-endpoints lists no endpoint")
	}
	return register(ctx, k, self)
}

func (s *Service) connect(endpoint string) (*grpc.ClientConn, error) {
	scheme, address, found := strings.Cut(strings.TrimRight(endpoint, "/"), "://")
	if !found {
		scheme, address = "", scheme
	}
	if _, _, err := net.SplitHostPort(address); err != nil && found {
		address = net.JoinHostPort(strings.Trim(address, "[]"), map[string]string{"http": "80", "https": "443"}[scheme])
	}
	if _, port, err := net.SplitHostPort(address); err != nil || port == "" || strings.Contains(address, "/") || found && scheme != "http" && scheme != "https" {
		return nil, fmt.Errorf("--discovery-endpoints: %q must be HOST:PORT, or an http or https URL", endpoint)
	}
	transport := insecure.NewCredentials()
	if scheme == "https" || !found && s.WantsTLS {
		transport = credentials.NewTLS(s.TLS)
	}
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)))
}

// keys is a registry in the keys of etcd's v3 API.
type keys struct {
	Service
	prefix string
	// conns has the connection in use first.
	conns []*grpc.ClientConn
	// login is the token of User, if it has logged in.
	login string
}

func (k *keys) size(ctx context.Context) (string, error) {
	found, err := k.get(ctx, k.prefix+"/_config/size", "")
	if err != nil {
		return "", err
	}
	if len(found) == 0 {
		return "", errFinal{fmt.Errorf("unknown discovery token: write the number of nodes to the key %s/_config/size first", k.prefix)}
	}
	return found[0].entry, nil
}

func (k *keys) register(ctx context.Context, id, entry string) error {
	key := []byte(k.prefix + "/members/" + id)
	return k.call(ctx, func(ctx context.Context, kv pb.KVClient) error {
		_, err := kv.Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: key, Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{}}},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: []byte(entry)}}}},
		})
		return err
	})
}

func (k *keys) members(ctx context.Context) ([]member, error) {
	return k.get(ctx, k.prefix+"/members/", k.prefix+"/members0")
}

func (k *keys) get(ctx context.Context, key, end string) (all []member, err error) {
	err = k.call(ctx, func(ctx context.Context, kv pb.KVClient) error {
		found, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end)})
		for _, kv := range found.GetKvs() {
			all = append(all, member{string(kv.GetValue()), kv.GetCreateRevision(), string(kv.GetKey())})
		}
		return err
	})
	return all, err
}

// call makes one attempt. After an error, the next attempt logs in again, at the next endpoint.
func (k *keys) call(ctx context.Context, do func(context.Context, pb.KVClient) error) error {
	conn := k.conns[0]
	err := k.logIn(ctx, conn)
	if err == nil {
		if k.login != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, k.login)
		}
		err = do(ctx, pb.NewKVClient(conn))
	}
	if err == nil {
		return nil
	}
	k.login, k.conns = "", append(k.conns[1:], conn)
	conn.ResetConnectBackoff() // retried sets the pace
	described := fmt.Errorf("%s: %s", strings.TrimPrefix(conn.Target(), "passthrough:///"), status.Convert(err).Message())
	code := status.Code(err)
	if code == codes.PermissionDenied || code == codes.InvalidArgument && !errors.Is(rpctypes.Error(err), rpctypes.ErrAuthOldRevision) {
		return errFinal{fmt.Errorf("%w: check --discovery-user, --discovery-password and --discovery-cert", described)}
	}
	return described
}

func (k *keys) logIn(ctx context.Context, conn *grpc.ClientConn) error {
	if k.User == "" || k.login != "" {
		return nil
	}
	res, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: k.User, Password: k.Password})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
		return nil
	}
	k.login = res.GetToken()
	return err
}
