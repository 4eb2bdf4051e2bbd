package node

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// The port for monitoring shows nothing of the API.
func TestMonitoringServesItsPagesAlone(t *testing.T) {
	var m monitorPort
	m.http = &http.Server{}
	m.answer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }))
	for path, want := range map[string]int{
		"/metrics": http.StatusOK, "/health": http.StatusOK, "/readyz?verbose": http.StatusOK, "/livez/serializable_read": http.StatusOK,
		"/v2/keys/a": http.StatusNotFound, "/": http.StatusNotFound, "/conclave.v1.KVService/Get": http.StatusNotFound,
	} {
		res := httptest.NewRecorder()
		m.http.Handler.ServeHTTP(res, httptest.NewRequest(http.MethodGet, path, nil))
		if res.Code != want {
			t.Errorf("%s: %d, want %d", path, res.Code, want)
		}
	}
}
