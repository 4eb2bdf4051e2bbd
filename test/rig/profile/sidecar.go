package profile

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/conclavehq/conclave/internal/security/authority"
)

// Sidecar returns a plain HTTP endpoint for clients that take no options, such as the examples in
// the SDK's documentation. It forwards each connection to a node's endpoint over TLS, with a client
// certificate of the user. The caller must call stop.
func (p *Profile) Sidecar(endpoint string, u User) (url string, stop func(), err error) {
	pair, err := p.ca.Issue(authority.Client(u.Name, validity))
	if err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			cfg := p.TLS()
			cfg.Certificates, cfg.GetClientCertificate = []tls.Certificate{pair.TLS()}, nil
			work.Go(func() { forward(ctx, near, strings.TrimPrefix(endpoint, "https://"), cfg) })
		}
	})
	return "http://" + listener.Addr().String(), func() {
		cancel()
		_ = listener.Close()
		work.Wait()
	}, nil
}

// forward copies in both directions until one side closes. The client sees any failure as a closed
// connection.
func forward(ctx context.Context, near net.Conn, address string, cfg *tls.Config) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = near.Close() })
	requests := bufio.NewReader(near)
	cfg.NextProtos = []string{"http/1.1"}
	if start, _ := requests.Peek(3); string(start) == "PRI" { // the HTTP/2 preface
		cfg.NextProtos = []string{"h2"}
	}
	far, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = far.Close() })
	var copies sync.WaitGroup
	copies.Go(func() { defer cancel(); _, _ = io.Copy(far, requests) })
	copies.Go(func() { defer cancel(); _, _ = io.Copy(near, far) })
	copies.Wait()
}
