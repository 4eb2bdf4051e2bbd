package conclave

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// answering is a server that is not a Conclave node.
func answering(code int, kind, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		w.WriteHeader(code)
		_, _ = w.Write([]byte(body))
	}
}

func TestWhatIsNoNodeIsLeft(t *testing.T) {
	puts := 0
	good := &fakeNode{put: func(*conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
		puts++
		return &conclavev1.PutResponse{Revision: 2}, nil
	}}
	for name, other := range map[string]http.Handler{
		"not found":     answering(http.StatusNotFound, "text/plain", "404 page not found"),
		"another API":   answering(http.StatusNotFound, "application/json", `{"code":"not_found","message":"?"}`),
		"a page":        answering(http.StatusOK, "text/html", "<html>"),
		"a login":       answering(http.StatusFound, "text/html", ""),
		"a TLS port":    answering(http.StatusBadRequest, "text/plain", "Client sent an HTTP request to an HTTPS server."),
		"not permitted": answering(http.StatusForbidden, "text/plain", "no"),
	} {
		puts = 0
		server := httptest.NewServer(other)
		defer server.Close()
		if at, err := dial(t, []string{server.URL, good.serve(t)}).Put(t.Context(), "a", "b"); err != nil || at != 2 || puts != 1 {
			t.Errorf("%s: %v, %v, %d", name, at, err, puts)
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			_, err := dial(t, []string{"http://other"}, network{"other": other}.everywhere()).Put(ctx, "a", "b")
			const want = "http://other is not a Conclave client port"
			if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s alone: %v", name, err)
			}
		})
	}
}

func TestRejectedHostNameIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, []string{"http://other"}, network{"other": answering(http.StatusMisdirectedRequest, "text/plain", "no")}.everywhere())
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := c.Put(ctx, "a", "b")
		for _, err := range []error{err, c.Health(t.Context(), "http://other")} {
			if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown) || !strings.Contains(err.Error(), "--host-whitelist") {
				t.Errorf("got %v", err)
			}
		}
	})
}

// During an upgrade, a node does not have every call.
func TestCallOfALaterRelease(t *testing.T) {
	old := answering(http.StatusNotFound, "application/json",
		`{"code":"not_found","message":"there is nothing at \"/conclave.v1.AuthService/AddUser\"; API calls are POSTs to paths like /conclave.v1.KVService/Put"}`)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		err := dial(t, []string{"http://old"}, network{"old": old}.everywhere()).AddUser(ctx, "root", "")
		const want = "http://old is a node that does not support this request; upgrade it"
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
	})
}

func TestTLSAtAPlainPort(t *testing.T) {
	server := httptest.NewServer(answering(http.StatusOK, "text/plain", ""))
	defer server.Close()
	url := "https" + strings.TrimPrefix(server.URL, "http")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := dial(t, []string{url}, WithLogger(slog.New(firstLine{slog.DiscardHandler, cancel})))
	if _, err := c.Put(ctx, "a", "b"); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "use http://, not https://") {
		t.Error(err)
	}
}

// firstLine is a log handler that acts on the first record: during a call, that
// is when the first attempt has failed.
type firstLine struct {
	slog.Handler
	act func()
}

func (firstLine) Enabled(context.Context, slog.Level) bool { return true }

func (f firstLine) Handle(context.Context, slog.Record) error {
	f.act()
	return nil
}

// A call has no effect if the certificate is not trusted.
func TestUnknownCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := dial(t, []string{server.URL}, WithLogger(slog.New(firstLine{slog.DiscardHandler, cancel})))
	if _, err := c.Put(ctx, "a", "b"); !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOutcomeUnknown) {
		t.Error(err)
	}
}

// An outage of all endpoints is logged once, and again every 30 s.
func TestADeadServiceIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c, err := Dial(t.Context(), []string{"http://a", "http://b"},
			WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
			WithHTTPClient(&http.Client{Transport: deaf{}}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for calls := 1; calls <= 3; calls++ {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			_, err := c.Get(ctx, "a")
			cancel()
			c.logs.Flush(flushTimeout)
			// At 0 s and, in the second call, at 30 s.
			if got, want := strings.Count(log.String(), "no endpoint is available"), min(calls, 2); got != want || err == nil {
				t.Errorf("after call %d: %d lines, %v:\n%s", calls, got, err, log.String())
			}
		}
	})
}

// A client whose endpoint says nothing is heard of, however short its calls are.
func TestSilenceIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		c := dial(t, []string{"http://a"}, WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
			WithHTTPClient(&http.Client{Transport: silent{}}))
		for began := time.Now(); time.Since(began) < 2*time.Second; {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			if _, err := c.Get(ctx, "a"); err == nil {
				t.Error("somebody answers there")
			}
			cancel()
		}
		c.logs.Flush(flushTimeout)
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "timed out waiting for a response") {
			t.Errorf("logged:\n%s", text)
		}
	})
}

// silent is a network that takes requests and says nothing.
type silent struct{}

func (silent) RoundTrip(req *http.Request) (*http.Response, error) {
	<-req.Context().Done()
	return nil, req.Context().Err()
}

// A node that ends a long wait does serve.
func TestTheEndOfAWaitIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		node := &fakeNode{acquire: func(context.Context, *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
			<-time.After(5 * time.Second)
			return nil, refused(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN)
		}}
		c := dial(t, []string{"http://a"}, network{"a": node.handler()}.everywhere(), WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second+time.Millisecond)
		defer cancel()
		if _, err := call.Wait(ctx, &call.Attempts{Client: c.calls, Effect: call.Once, Waits: true}, procedures.AcquireMutex, &conclavev1.AcquireMutexRequest{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		c.logs.Flush(flushTimeout)
		if log.Len() != 0 {
			t.Errorf("logged:\n%s", log.String())
		}
	})
}

// deaf is a network that never answers.
type deaf struct{}

func (deaf) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("no route") }

// One node answers that it has no majority, which says more than that the others are down.
func TestTheNodeThatAnswersSaysWhy(t *testing.T) {
	alone := &fakeNode{put: func(*conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
		return nil, refused(conclavev1.ErrorReason_ERROR_REASON_NO_QUORUM)
	}}
	for range 20 { // it begins at a random one
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			c := dial(t, []string{"http://a", "http://b", "http://c"}, network{"b": alone.handler()}.everywhere())
			if _, err := c.Put(ctx, "a", "b"); !errors.Is(err, ErrNoQuorum) {
				t.Error(err)
			}
		})
	}
}
