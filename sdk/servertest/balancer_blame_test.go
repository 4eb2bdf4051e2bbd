package servertest

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// serveFour registers four instances of the service "web". They respond with their IDs after the handler.
func serveFour(t *testing.T, c *conclave.Client, handler http.HandlerFunc) {
	s := open(t, c)
	for i := range 4 {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			handler(w, r)
			fmt.Fprint(w, i)
		}))
		t.Cleanup(web.Close)
		if _, err := s.Register(t.Context(), conclave.Instance{Service: "web", ID: strconv.Itoa(i), Address: web.Listener.Addr().String()}); err != nil {
			t.Fatal(err)
		}
	}
}

// A request that fails through its own fault must not send the following ones to a single instance.
func TestInvalidRequestBlamesNoInstance(t *testing.T) {
	testtier.Timed(t)
	simtest.Real(t)
	c := alone(t)
	serveFour(t, c, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	send := func(spoil func(*http.Request)) func(*conclave.Balancer) error {
		return func(b *conclave.Balancer) error {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://web/", strings.NewReader("body"))
			if err != nil {
				t.Fatal(err)
			}
			spoil(req)
			_, err = b.Transport(&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
			return err
		}
	}
	for name, fail := range map[string]func(*conclave.Balancer) error{
		"header": send(func(r *http.Request) { r.Header.Set("Name", "a\nb") }),
		"query":  send(func(r *http.Request) { r.URL.RawQuery = "a\nb" }),
		"length": send(func(r *http.Request) { r.ContentLength = 100 }),
		"failing body": send(func(r *http.Request) {
			r.Body, r.ContentLength = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF)), -1
			r.GetBody = func() (io.ReadCloser, error) { return r.Body, nil }
		}),
		"network": func(b *conclave.Balancer) error {
			_, err := b.DialContext(t.Context(), "tpc", "web:80")
			return err
		},
	} {
		b := c.Balancer("web")
		if fail(b) == nil {
			t.Errorf("%s: the request succeeded", name)
		}
		used := map[string]bool{}
		for range 200 {
			got, err := post(b.Transport(nil), "http://web/", "")
			if err != nil {
				t.Fatal(err)
			}
			used[got] = true
		}
		if len(used) != 4 {
			t.Errorf("%s: only %v got the next requests", name, used)
		}
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A base that follows redirects or retries may fail to connect after the request has arrived.
func TestPostIsNotRepeatedBehindMiddleware(t *testing.T) {
	c, closed := alone(t), launch.Addresses(1)[0]
	var arrived atomic.Int64
	serveFour(t, c, func(w http.ResponseWriter, r *http.Request) {
		if arrived.Add(1); r.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
		http.Redirect(w, r, "http://"+closed, http.StatusSeeOther)
	})
	for path, base := range map[string]transportFunc{
		"/redirect": http.DefaultClient.Do,
		"/abort": func(r *http.Request) (*http.Response, error) {
			_, _ = http.DefaultTransport.RoundTrip(r) // it fails
			again := r.Clone(r.Context())
			again.URL.Host = closed // as if the instance had crashed
			return http.DefaultTransport.RoundTrip(again)
		},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://web"+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = c.Balancer("web").Transport(base).RoundTrip(req); err == nil || arrived.Load() != 1 {
			t.Errorf("%s: the request arrived %d times, and ended with %v", path, arrived.Load(), err)
		}
		arrived.Store(0)
	}
}

// Promise G8: a request can use up its resends on the idle connections of one instance, which is then avoided.
func TestInstanceThatResetsIdleConnectionsIsAvoided(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	const idle = 12
	var (
		broken atomic.Bool
		warm   sync.WaitGroup
	)
	warm.Add(idle)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if broken.Load() {
			panic(http.ErrAbortHandler)
		}
		warm.Done()
		warm.Wait() // each request has its own connection
	}))
	defer server.Close()
	register(t, s, conclave.Instance{ID: "broken", Address: server.Listener.Addr().String(), Weight: heavy})
	b := c.Balancer("web")
	client := http.Client{Transport: b.Transport(&http.Transport{MaxIdleConnsPerHost: idle}), Timeout: 30 * time.Second}
	defer client.CloseIdleConnections()
	var failed atomic.Int32
	get := func() {
		if res, err := client.Get("http://web/"); err != nil || res.Body.Close() != nil {
			failed.Add(1)
		}
	}
	var gets sync.WaitGroup
	for range idle {
		gets.Go(get)
	}
	gets.Wait()
	backend(t, s, "well")
	testkit.Until(t, 30*time.Second, "the balancer knows", func() bool {
		_, err := b.Pick(t.Context(), "broken")
		return err == nil
	})
	broken.Store(true)
	for range idle {
		get()
	}
	if failed.Load() > 1 {
		t.Errorf("%d requests have failed", failed.Load())
	}
}
