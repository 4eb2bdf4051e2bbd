package grant

import (
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// silence is a network on which no node responds.
type silence struct{}

func (silence) RoundTrip(req *http.Request) (*http.Response, error) {
	<-req.Context().Done()
	return nil, req.Context().Err()
}

// session returns a session with a TTL of 10 s, whose lease has just been granted.
func session(t *testing.T) *Session {
	log := slog.New(slog.DiscardHandler)
	c := call.New(call.Config{
		URLs: []string{"http://a"}, RequestTimeout: time.Second, Log: log, Warnings: log, Errors: errs,
		Connections: connection.Config{HTTPClient: &http.Client{Transport: silence{}}, Alone: true},
		NewWatches:  func(*connection.Pool, string, func([]string)) call.Watches { return nil },
	})
	t.Cleanup(c.Close)
	s := NewSessions(c, nil, false).Open(Config{ID: 1, Sent: Now(), TTL: 10 * time.Second, CheckClaims: func() {}})
	if err := s.KeepAlive(t.Context(), func() {}); err != nil {
		t.Fatal(err)
	}
	return s
}
