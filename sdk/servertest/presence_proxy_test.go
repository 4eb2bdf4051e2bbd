package servertest

import (
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// newFrontend returns one endpoint for several nodes, like a Kubernetes Service. It gives each node three
// connections in turn, so that consecutive ones often reach the same node.
func newFrontend(t *testing.T, nodes ...string) *testkit.Proxy {
	var turns []string
	for _, node := range nodes {
		turns = append(turns, node, node, node)
	}
	return testkit.StartProxy(t, turns...)
}

// dialAt returns a client of some endpoints, which is closed when the test ends.
func dialAt(t *testing.T, urls []string, opts ...conclave.Option) *conclave.Client {
	t.Helper()
	c, err := conclave.Dial(t.Context(), urls, opts...)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}
