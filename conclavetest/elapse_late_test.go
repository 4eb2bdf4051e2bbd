package conclavetest_test

import (
	"context"
	"errors"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	conclave "github.com/conclavehq/conclave/sdk"
)

// lateClaims delays requests for jobs until the session's sixth renewal.
type lateClaims struct {
	*http.Transport
	renewals atomic.Int32
	sent     func()
	release  chan struct{}
}

func (l *lateClaims) RoundTrip(req *http.Request) (*http.Response, error) {
	switch path.Base(req.URL.Path) {
	case "RenewLease":
		if l.renewals.Add(1) == 6 {
			close(l.release)
		}
	case "ClaimJobs":
		l.sent()
		select {
		case <-l.release:
		case <-req.Context().Done():
		}
	}
	return l.Transport.RoundTrip(req)
}

// If time passes while a request for jobs is in transit, its wait ends later on the server than on
// the client. Elapse neither waits for the difference in real time nor lets the session expire.
func TestElapseWithLateClaimRequest(t *testing.T) {
	srv := conclavetest.Start(t)
	sent := make(chan struct{})
	var h2c http.Protocols
	h2c.SetUnencryptedHTTP2(true)
	late := &lateClaims{Transport: &http.Transport{Protocols: &h2c}, sent: sync.OnceFunc(func() { close(sent) }), release: make(chan struct{})}
	t.Cleanup(late.CloseIdleConnections)
	s := session(t, srv.Client(t, conclave.WithHTTPClient(&http.Client{Transport: late}), conclave.WithoutPipeline()))
	ctx, claimed := within(t), make(chan error, 1)
	go func() {
		_, err := s.Worker("empty").Claim(ctx, 1, conclave.WithClaimFor(3*time.Minute), conclave.WithWait(time.Minute))
		claimed <- err
	}()
	<-sent

	srv.Elapse(t, 2*time.Minute)

	if err := <-claimed; !errors.Is(err, conclave.ErrWaitTimeout) {
		t.Errorf("the claim ended with %v", err)
	}
	if err := context.Cause(s.Context()); err != nil {
		t.Errorf("the session ended: %v", err)
	}
}
