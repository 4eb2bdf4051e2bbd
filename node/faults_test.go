package node_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/node"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// issued makes certificates for a test and saves them in a directory.
type issued struct {
	t   *testing.T
	dir string
	ca  authority.Pair
}

func newIssued(t *testing.T) *issued {
	t.Helper()
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	i := &issued{t, t.TempDir(), ca}
	i.save("ca", ca)
	return i
}

func (i *issued) file(name string) string { return filepath.Join(i.dir, name) }

func (i *issued) save(name string, pair authority.Pair) {
	i.t.Helper()
	if err := pair.Save(i.file(name+".pem"), i.file(name+"-key.pem")); err != nil {
		i.t.Fatal(err)
	}
}

func (i *issued) issue(template *x509.Certificate, change ...func(*x509.Certificate)) authority.Pair {
	i.t.Helper()
	for _, f := range change {
		f(template)
	}
	pair, err := i.ca.Issue(template)
	if err != nil {
		i.t.Fatal(err)
	}
	return pair
}

// dialing is how a client with a certificate, or without one, connects. It trusts everybody.
func dialing(cert *authority.Pair) *tls.Config {
	cfg := &tls.Config{InsecureSkipVerify: true}
	if cert != nil {
		pair := cert.TLS()
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return cfg
}

// The ways to ask something of each port.
var ports = map[string]func(ctx context.Context, address string, cfg *tls.Config) error{
	"clients": func(ctx context.Context, address string, cfg *tls.Config) error {
		return getPage(ctx, "https://"+address+"/livez", cfg)
	},
	"etcd": func(ctx context.Context, address string, cfg *tls.Config) error {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(cfg)))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
		return err
	},
	"peers": askPeer,
}

func getPage(ctx context.Context, url string, cfg *tls.Config) error {
	_, err := readPage(ctx, url, cfg)
	return err
}

func readPage(ctx context.Context, url string, cfg *tls.Config) (string, error) {
	transport := &http.Transport{TLSClientConfig: cfg}
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

// asNode sends the headers of the node "n2".
type asNode struct {
	next    http.RoundTripper
	cluster string
}

func (n asNode) RoundTrip(r *http.Request) (*http.Response, error) {
	r.Header.Set("Conclave-Node", "n2")
	r.Header.Set("Conclave-Cluster", n.cluster)
	return n.next.RoundTrip(r)
}

// askPeer asks as the node "n2" what only nodes of the cluster are told.
func askPeer(ctx context.Context, address string, cfg *tls.Config) error {
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	transport := &http.Transport{TLSClientConfig: cfg, Protocols: protocols}
	defer transport.CloseIdleConnections()
	service := func(cluster string) peerv1connect.PeerServiceClient {
		return peerv1connect.NewPeerServiceClient(&http.Client{Transport: asNode{transport, cluster}}, "https://"+address)
	}
	answer, err := service("").Identify(ctx, &peerv1.IdentifyRequest{})
	if err != nil {
		return err
	}
	_, err = service(fmt.Sprintf("%016x", answer.GetClusterId())).Status(ctx, &peerv1.StatusRequest{})
	return err
}

// Each fault of a certificate keeps its owner out of each of the three ports, also if one CA
// has signed all certificates.
func TestWrongCertificatesOnEachPort(t *testing.T) {
	files := newIssued(t)
	files.save("n1", files.issue(authority.Node("n1", []string{"127.0.0.1"}, time.Hour)))
	gone := []authority.Pair{files.issue(authority.Client("app", time.Hour)), files.issue(authority.Node("n2", nil, time.Hour))}
	for i, pair := range gone {
		files.save(fmt.Sprint("gone", i), pair)
	}
	if err := files.ca.Revoke(files.file("revoked.pem"), files.file("gone0.pem"), files.file("gone1.pem")); err != nil {
		t.Fatal(err)
	}
	addresses := startSecured(t, files)

	expired := func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(-time.Minute)
	}
	early := func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) }
	forServers := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	unnamed := func(c *x509.Certificate) { c.URIs = nil }
	stranger := newIssued(t)
	app, n2 := func() *x509.Certificate { return authority.Client("app", time.Hour) },
		func() *x509.Certificate { return authority.Node("n2", []string{"127.0.0.9"}, time.Hour) }

	for port, ask := range ports {
		good, other, revoked := app, n2, gone[0]
		wrongName := files.issue(authority.Client("mallory", time.Hour))
		if port == "peers" {
			good, other, revoked = n2, app, gone[1]
			wrongName = files.issue(authority.Node("n1", nil, time.Hour))
		}
		for name, cert := range map[string]*authority.Pair{
			"none":           nil,
			"other CA":       new(stranger.issue(good())),
			"expired":        new(files.issue(good(), expired)),
			"not yet valid":  new(files.issue(good(), early)),
			"revoked":        &revoked,
			"wrong use":      new(files.issue(good(), forServers)),
			"wrong name":     &wrongName,
			"the other kind": new(files.issue(other())),
		} {
			t.Run(port+"/"+name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				if err := ask(ctx, addresses[port], dialing(cert)); err == nil || ctx.Err() != nil {
					t.Errorf("it was answered, or not refused: %v", err)
				}
			})
		}
		if err := ask(t.Context(), addresses[port], dialing(new(files.issue(good())))); err != nil {
			t.Errorf("%s: a good certificate: %v", port, err)
		}
	}
	metrics, err := readPage(t.Context(), "https://"+addresses["clients"]+"/metrics", dialing(new(files.issue(app()))))
	for _, kind := range []string{"clients", "peers"} {
		// It was made for an hour.
		if !regexp.MustCompile(`conclave_certificate_expires_seconds{port="` + kind + `"} 3[45]\d\d\.`).MatchString(metrics) {
			t.Errorf("the metrics do not say when the certificate for %s expires: %v", kind, err)
		}
	}
	// Without a name in it, a certificate is a node's if it is valid for the node's host.
	for host, want := range map[string]bool{"127.0.0.2": true, "127.0.0.3": false} {
		cert := files.issue(authority.Node("x", []string{host}, time.Hour), unnamed)
		if err := askPeer(t.Context(), addresses["peers"], dialing(&cert)); (err == nil) != want {
			t.Errorf("a certificate for %s: %v", host, err)
		}
	}
}

// startSecured starts the node "n1" of two, all of whose ports need certificates, and returns
// where they are. The other node is at 127.0.0.2, and never starts.
func startSecured(t *testing.T, files *issued) map[string]string {
	t.Helper()
	s := config.Default()
	s.Name, s.DataDir = "n1", t.TempDir()
	peers := listenLoopback(t)
	s.ListenClientURLs, s.ListenEtcdURLs = "https://127.0.0.1:0", "https://127.0.0.1:0"
	s.ListenPeerURLs = "https://" + peers.Addr().String()
	s.InitialCluster = "n1=" + s.ListenPeerURLs + ",n2=https://127.0.0.2:1"
	s.TLS.CertFile, s.TLS.KeyFile, s.TLS.TrustedCAFile = files.file("n1.pem"), files.file("n1-key.pem"), files.file("ca.pem")
	s.TLS.PeerCertFile, s.TLS.PeerKeyFile, s.TLS.PeerTrustedCAFile = s.TLS.CertFile, s.TLS.KeyFile, s.TLS.TrustedCAFile
	s.TLS.ClientCRLFile, s.TLS.PeerCRLFile = files.file("revoked.pem"), files.file("revoked.pem")
	s.TLS.ClientAllowedCN = "app,n2"
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), node.Options{Settings: s, PeerListener: peers, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Stop(context.Background()) })
	return map[string]string{
		"clients": n.URLs()[0][len("https://"):], "etcd": n.EtcdURLs()[0][len("https://"):], "peers": peers.Addr().String(),
	}
}

func listenLoopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}
