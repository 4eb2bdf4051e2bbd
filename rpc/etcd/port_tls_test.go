package etcd_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// secured returns the gate of a port that takes both, and a client's configuration.
func secured(t *testing.T) (secure.Gate, *tls.Config) {
	t.Helper()
	dir := t.TempDir()
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	files := secure.Files{Cert: filepath.Join(dir, "n1.pem"), Key: filepath.Join(dir, "n1-key.pem"), CA: filepath.Join(dir, "ca.pem")}
	if err := ca.Save(files.CA, filepath.Join(dir, "ca-key.pem")); err != nil {
		t.Fatal(err)
	}
	node, err := ca.Issue(authority.Node("n1", []string{"127.0.0.1"}, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Save(files.Cert, files.Key); err != nil {
		t.Fatal(err)
	}
	port, err := secure.New(secure.Config{Files: files})
	if err != nil {
		t.Fatal(err)
	}
	client, err := ca.Issue(authority.Client("billing", time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Cert)
	gate := secure.Gate{TLS: port, Plain: true, Protocols: []string{"h2", "http/1.1"}, Refused: func(net.Addr, error) {}}
	return gate, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{client.TLS()}}
}

// With TLS, the port tells gRPC from everything else by what a client offers, and still
// serves those without TLS.
func TestPortOverTLS(t *testing.T) {
	gate, client := secured(t)
	p := servePortAt(t, newSite(t), gate)

	conn, err := grpc.NewClient(p.where.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(client.Clone())))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := pb.NewKVClient(conn).Range(within(t), &pb.RangeRequest{Key: []byte("k")}); err != nil {
		t.Errorf("gRPC: %v", err)
	}

	for _, http2 := range []bool{true, false} {
		protocols := new(http.Protocols)
		protocols.SetHTTP1(true)
		protocols.SetHTTP2(http2)
		transport := &http.Transport{TLSClientConfig: client.Clone(), Protocols: protocols}
		defer transport.CloseIdleConnections()
		res, err := (&http.Client{Transport: transport, Timeout: patience}).Get("https://" + p.where.Addr().String())
		if err != nil {
			t.Errorf("HTTP/2 %v: %v", http2, err)
			continue
		}
		body, err := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if err != nil || string(body) != "page" || (res.ProtoMajor == 2) != http2 {
			t.Errorf("HTTP/2 %v: %q by %s, %v", http2, body, res.Proto, err)
		}
	}

	readPage(t, p.dial(t))
	plain := dial(t, p.where)
	defer plain.Close()
	if _, err := pb.NewKVClient(plain).Range(within(t), &pb.RangeRequest{Key: []byte("k")}); err != nil {
		t.Errorf("gRPC without TLS: %v", err)
	}
}
