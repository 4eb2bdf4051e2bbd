package servertest

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
	conclave "github.com/conclavehq/conclave/sdk"
)

// refusing is an address at which nothing listens.
const refusing = "127.0.0.1:1"

// heavy is a weight that makes an instance the first choice almost always.
const heavy = 1000

// backend starts a server that responds with its ID and the request's body, and registers it. With
// certificates it uses TLS and offers HTTP/2.
func backend(t *testing.T, s *conclave.Session, id string, certificates ...tls.Certificate) *conclave.Registration {
	t.Helper()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		if err := control.EnableFullDuplex(); err != nil {
			t.Error(err)
		}
		fmt.Fprint(w, id)
		if r.URL.Path == "/early" {
			_ = control.Flush() // the client notices a failure
		}
		_, _ = io.Copy(w, r.Body)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	if len(certificates) == 0 {
		server.Start()
	} else {
		server.TLS, server.EnableHTTP2 = &tls.Config{Certificates: certificates}, true
		server.StartTLS()
	}
	t.Cleanup(server.Close)
	return register(t, s, conclave.Instance{ID: id, Address: server.Listener.Addr().String()})
}

// post sends a body that cannot be sent twice, and returns the response.
func post(transport http.RoundTripper, url, body string) (string, error) {
	client := http.Client{Transport: transport, Timeout: 30 * time.Second}
	res, err := client.Post(url, "text/plain", io.NopCloser(strings.NewReader(body)))
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = errors.New(res.Status)
	}
	return string(text), err
}

// certificates returns a CA's pool, and a function that issues certificates for a host.
func certificates(t *testing.T) (*x509.CertPool, func(host string) tls.Certificate) {
	ca, err := authority.Pair{}.Issue(authority.CA("ca", time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	root, err := x509.ParseCertificate(ca.TLS().Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(root)
	return pool, func(host string) tls.Certificate {
		template := authority.Node("web", nil, time.Hour)
		template.DNSNames, template.IPAddresses = []string{host}, nil
		if ip := net.ParseIP(host); ip != nil {
			template.DNSNames, template.IPAddresses = nil, []net.IP{ip}
		}
		pair, err := ca.Issue(template)
		if err != nil {
			t.Fatal(err)
		}
		return pair.TLS()
	}
}

// awaitUnused waits until the balancer no longer picks the only instance that is not excepted.
func awaitUnused(t *testing.T, b *conclave.Balancer, except ...string) {
	t.Helper()
	testkit.Until(t, 30*time.Second, "the balancer knows", func() bool {
		_, err := b.Pick(t.Context(), except...)
		return errors.Is(err, conclave.ErrNoInstance)
	})
}

// Promise G8. A host that is off does not reject connections; it never responds.
func TestSilentInstance(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	backend(t, s, "well")
	register(t, s, conclave.Instance{ID: "silent", Address: refusing, Weight: heavy})
	var tries atomic.Int64
	base := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != refusing {
			return (&net.Dialer{}).DialContext(ctx, network, address)
		}
		tries.Add(1)
		<-t.Context().Done()
		return nil, t.Context().Err()
	}}
	defer base.CloseIdleConnections()
	b := c.Balancer("web")
	b.ConnectTimeout = 200 * time.Millisecond
	transport := b.Transport(struct{ http.RoundTripper }{base}) // middleware
	for range 20 {
		if got, err := post(transport, "http://web/", "!"); got != "well!" || err != nil {
			t.Fatalf("%q, %v", got, err)
		}
	}
	if n := tries.Load(); n == 0 || n > 10 {
		t.Errorf("%d of 20 requests tried the silent instance", n)
	}
}

// An instance that is slow to connect is tried again, and the limit does not apply to its response.
func TestSlowInstance(t *testing.T) {
	c := alone(t)
	b := c.Balancer("web")
	b.ConnectTimeout = 50 * time.Millisecond
	// slow returns a transport whose first dials hang.
	slow := func(hanging int64) http.RoundTripper {
		var dials atomic.Int64
		return b.Transport(&http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials.Add(1) <= hanging {
				<-t.Context().Done()
				return nil, t.Context().Err()
			}
			return (&net.Dialer{}).DialContext(ctx, network, address)
		}})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/outer" { // takes longer than the limit of its own attempt
			got, err := post(slow(2), "http://web/inner", "")
			fmt.Fprint(w, got, err)
		}
		fmt.Fprint(w, r.URL.Path)
	}))
	defer server.Close()
	register(t, open(t, c), conclave.Instance{ID: "1", Address: server.Listener.Addr().String()})
	if got, err := post(slow(1), "http://web/outer", "!"); got != "/inner<nil>/outer" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

// A body is still open when the response to the second attempt begins.
func TestStreamedBodyAfterFailedAttempt(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	backend(t, s, "well")
	register(t, s, conclave.Instance{ID: "dead", Address: refusing, Weight: heavy})
	client := http.Client{Transport: c.Balancer("web").Transport(nil), Timeout: 30 * time.Second}
	defer client.CloseIdleConnections()
	body, upload := io.Pipe()
	go func() { _, _ = io.WriteString(upload, " first") }() // the response shows a failure
	res, err := client.Post("http://web/early", "text/plain", body)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if _, err := io.WriteString(upload, " second"); errors.Join(err, upload.Close()) != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(res.Body); string(got) != "well first second" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

// Promise G8. Only an idempotent request is sent again after an instance may have received it.
func TestOnlySafeRetries(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	var received atomic.Int64
	for id := range 5 {
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if body, err := io.ReadAll(r.Body); err != nil || int64(len(body)) != r.ContentLength {
				t.Errorf("body %q, %v", body, err)
			}
			received.Add(1)
			panic(http.ErrAbortHandler)
		}))
		defer server.Close()
		register(t, s, conclave.Instance{ID: fmt.Sprint(id), Address: server.Listener.Addr().String()})
	}
	transport := c.Balancer("web").Transport(nil)
	for _, test := range []struct {
		method, body, key string
		want              int64
	}{{"POST", "", "", 1}, {"POST", "pay", "", 1}, {"DELETE", "", "", 1}, {"GET", "", "", 3}, {"POST", "pay", "17", 3}} {
		req, err := http.NewRequestWithContext(t.Context(), test.method, "http://web/", strings.NewReader(test.body))
		if err != nil {
			t.Fatal(err)
		}
		if test.key != "" {
			req.Header.Set("Idempotency-Key", test.key)
		}
		received.Store(0)
		if _, err := transport.RoundTrip(req); err == nil || received.Load() != test.want {
			t.Errorf("%+v was received %d times: %v", test, received.Load(), err)
		}
	}
}

func TestBalancerHTTPS(t *testing.T) {
	pool, issue := certificates(t)
	for _, test := range []struct {
		certified, serverName string
		accepted              bool
	}{
		{"web.test", "", true}, {"127.0.0.1", "", true}, {"other.test", "", false},
		{"other.test", "other.test", true}, {"127.0.0.1", "web.test", false},
	} {
		c := alone(t)
		backend(t, open(t, c), "1", issue(test.certified))
		base := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: test.serverName}}
		client := http.Client{Transport: c.Balancer("web").Transport(base)}
		for range 2 {
			res, err := client.Get("https://web.test:8443/")
			if err == nil {
				err = res.Body.Close()
			}
			if _, mismatch := errors.AsType[x509.HostnameError](err); test.accepted && (err != nil || res.ProtoMajor != 2) || mismatch == test.accepted {
				t.Errorf("%+v: %v, %v", test, res, err)
			}
		}
		client.CloseIdleConnections()
	}
}

// Promise G8. Pooled connections take no new request to an instance that no longer serves.
func TestPooledConnections(t *testing.T) {
	pool, issue := certificates(t)
	secure := func() *http.Transport {
		return &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: pool}}
	}
	for name, test := range map[string]struct {
		url       string
		transport func(*conclave.Balancer) http.RoundTripper
		mayFail   bool // one request, which finds the connection unusable
	}{
		"Transport":             {"http://web.test/", func(b *conclave.Balancer) http.RoundTripper { return b.Transport(&http.Transport{}) }, false},
		"Transport with HTTP/2": {"https://web.test/", func(b *conclave.Balancer) http.RoundTripper { return b.Transport(secure()) }, false},
		"DialContext":           {"http://web.test/", func(b *conclave.Balancer) http.RoundTripper { return &http.Transport{DialContext: b.DialContext} }, false},
		"DialContext with HTTP/2": {"https://web.test/", func(b *conclave.Balancer) http.RoundTripper {
			transport := secure()
			transport.DialContext = b.DialContext
			return transport
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			var certificate []tls.Certificate
			if strings.HasPrefix(test.url, "https") {
				certificate = append(certificate, issue("web.test"))
			}
			c := alone(t)
			s, b := open(t, c), c.Balancer("web")
			b.DrainTimeout = time.Nanosecond
			transport := test.transport(b)
			defer (&http.Client{Transport: transport}).CloseIdleConnections()
			old := backend(t, s, "first", certificate...)
			if got, err := post(transport, test.url, ""); got != "first" || err != nil {
				t.Fatalf("%q, %v", got, err)
			}
			for i, leave := range []conclave.UpdateOption{conclave.SetStatus(conclave.InstanceDraining), conclave.SetStatus(conclave.InstanceDown), conclave.SetWeight(0), nil} {
				id := fmt.Sprint(i)
				next := backend(t, s, id, certificate...)
				var err error
				if leave == nil {
					err = old.Deregister(t.Context())
				} else {
					err = old.Update(t.Context(), leave)
				}
				if err != nil {
					t.Fatal(err)
				}
				awaitUnused(t, b, id)
				if test.mayFail {
					testkit.Until(t, 30*time.Second, "the pool has dialed again", func() bool { got, _ := post(transport, test.url, ""); return got == id })
				}
				for range 5 {
					if got, err := post(transport, test.url, "!"); got != id+"!" || err != nil {
						t.Fatalf("step %d: %q, %v", i, got, err)
					}
				}
				old = next
			}
		})
	}
}

// A drain interrupts neither a request in progress nor, within DrainTimeout, another protocol.
func TestDrainLetsWorkFinish(t *testing.T) {
	c := alone(t)
	s, b := open(t, c), c.Balancer("web")
	r := backend(t, s, "1")
	var conns []net.Conn
	for _, start := range []string{"POST /early HTTP/1.1\r\n", "P"} { // the second is not recognized as HTTP
		conn, err := b.DialContext(t.Context(), "tcp", "web:80")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, start); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)
	}
	if err := r.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitUnused(t, b)
	for i, rest := range []string{"", "OST /early HTTP/1.1\r\n"} {
		_, err := io.WriteString(conns[i], rest+"Host: web\r\nContent-Length: 1\r\n\r\n")
		res, readErr := http.ReadResponse(bufio.NewReader(conns[i]), nil)
		_, writeErr := io.WriteString(conns[i], "!")
		if err := errors.Join(err, readErr, writeErr); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(res.Body); string(got) != "1!" || err != nil {
			t.Errorf("connection %d: %q, %v", i, got, err)
		}
	}
}

// An instance with a warning is used when those that serve are unreachable, and an ID that is
// registered again is reached at its new address.
func TestBalancerFollowsChanges(t *testing.T) {
	c := alone(t)
	s, b := open(t, c), c.Balancer("web")
	transport := b.Transport(nil)
	register(t, s, conclave.Instance{ID: "1", Address: refusing})
	register(t, s, conclave.Instance{ID: "no address"})
	if err := backend(t, s, "warned").Update(t.Context(), conclave.SetStatus(conclave.InstanceWarning)); err != nil {
		t.Fatal(err)
	}
	if got, err := post(transport, "http://web/", ""); got != "warned" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	backend(t, s, "1")
	testkit.Until(t, 30*time.Second, "the new address is used", func() bool { got, _ := post(transport, "http://web/", ""); return got == "1" })
	if _, err := c.Balancer("").Pick(t.Context()); !errors.Is(err, conclave.ErrInvalid) {
		t.Errorf("a balancer without a name: %v", err)
	}
}
