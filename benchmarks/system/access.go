package system

import (
	"context"
	"crypto/tls"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	conclave "github.com/conclavehq/conclave/sdk"
)

// access has a client's credentials. The zero value is for a cluster without TLS and users.
type access struct {
	tls            *tls.Config
	user, password string
}

// dial makes the client of a system, with otherwise default settings.
func (a access) dial(ctx context.Context, s System, endpoints []string) (Client, error) {
	if s != (Conclave{}) {
		return a.dialEtcd(endpoints)
	}
	var options []conclave.Option
	if a.tls != nil {
		options = append(options, conclave.WithTLS(a.tls))
	}
	if a.user != "" {
		options = append(options, conclave.WithUser(a.user, a.password))
	}
	c, err := conclave.Dial(ctx, endpoints, options...)
	return conclaveClient{c}, err
}

func (a access) dialEtcd(endpoints []string) (etcdClient, error) {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, DialTimeout: 5 * time.Second, Logger: zap.NewNop(),
		TLS: a.tls, Username: a.user, Password: a.password,
	})
	return etcdClient{c}, err
}
