package conclavetest_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// forwarded is a client as an application's package creates it, for a local port that leads to another cluster.
var forwarded, errForwarded = conclave.Dial(context.Background(), []string{httptest.NewServer(http.NotFoundHandler()).URL})

func TestClientOfAPackageStaysInTheSandbox(t *testing.T) {
	testkit.Must(t, errForwarded)
	conclavetest.Start(t)
	if _, err := forwarded.Put(t.Context(), "k", "v"); !errors.Is(err, conclave.ErrInvalid) || !strings.Contains(err.Error(), "conclavetest") {
		t.Errorf("the client of a package variable got %v", err)
	}
}

func TestClientsIgnoreTheNamespaceOfTheEnvironment(t *testing.T) {
	t.Setenv("CONCLAVE_NAMESPACE", "shop")
	_, err := conclavetest.Start(t).Client(t).Put(t.Context(), "k", "v")
	testkit.Must(t, err)
}

func TestClientOfTheEnvironmentStaysInTheSandbox(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the test has reached another cluster") }))
	defer other.Close()
	dial := func(endpoint string) *conclave.Client {
		t.Setenv("CONCLAVE_ENDPOINTS", endpoint)
		c, err := conclave.Dial(t.Context(), nil, conclave.FromEnv())
		testkit.Must(t, err)
		t.Cleanup(func() { testkit.Must(t, c.Close()) })
		return c
	}
	global := dial(other.URL)
	server := conclavetest.Start(t)
	if _, err := global.Put(t.Context(), "k", "v"); !errors.Is(err, conclave.ErrInvalid) || !strings.Contains(err.Error(), "conclavetest") {
		t.Errorf("the client of a package variable got %v", err)
	}
	_, err := dial(server.Endpoints()[0]).Put(t.Context(), "k", "v")
	testkit.Must(t, err)
}
