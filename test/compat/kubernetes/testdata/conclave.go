// This file is added to k8s.io/apiserver/pkg/storage/etcd3/testserver by TestStorageSuite.

package testserver

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"os"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// RunEtcd returns a client of a new tenant of Conclave.
func RunEtcd(t testing.TB, cfg *embed.Config) *kubernetes.Client {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	progress := cfg != nil && cfg.WatchProgressNotifyInterval == time.Second
	response, err := http.Post(os.Getenv("TENANT_URL")+"?progress="+strconv.FormatBool(progress), "", nil)
	must(err)
	defer response.Body.Close()
	var tenant struct {
		Endpoint      string
		CA, Cert, Key []byte
	}
	must(json.NewDecoder(response.Body).Decode(&tenant))
	cert, err := tls.X509KeyPair(tenant.Cert, tenant.Key)
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(tenant.CA)

	c, err := kubernetes.New(clientv3.Config{
		Endpoints: []string{tenant.Endpoint}, TLS: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{cert}}, Logger: zap.NewNop(),
	})
	must(err)
	t.Cleanup(func() { _ = c.Close() })
	recorder := storagetesting.NewKubernetesRecorder(c.Kubernetes) // some tests count the reads
	c.KV, c.Kubernetes = storagetesting.NewKVRecorder(c.KV, recorder), recorder
	return c
}
