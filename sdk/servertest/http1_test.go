package servertest

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// The cases Shared/Fallback of the conformance suite have waits and watches behind such a proxy.
func TestPresenceBehindAProxyWithOnlyHTTP1(t *testing.T) {
	srv := conclavetest.Start(t)
	forward := httputil.NewSingleHostReverseProxy(testkit.Value(url.Parse(srv.Endpoints()[0]))(t))
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == "PRI" || strings.Contains(req.URL.Path, "PipelineService") {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		forward.ServeHTTP(w, req)
	}))
	t.Cleanup(proxy.Close)
	c := dialAt(t, []string{proxy.URL}, conclave.WithReleaseOnDisconnect(time.Second))
	hold := testkit.Value(c.Mutex("m").Lock(t.Context()))(t)
	lease := testkit.Value(c.GetLease(t.Context(), info(t, c, "m").Hold.Lease))(t)
	if lease.ReleaseOnDisconnect != time.Second || lease.Disconnected {
		t.Errorf("the lease is %+v", lease)
	}
	testkit.Must(t, hold.Unlock(t.Context()))
}
