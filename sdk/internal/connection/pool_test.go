package connection

import (
	"errors"
	"net/http"
	"testing"
)

// HTTP_PROXY is for the way out, not for the nodes: all connections pass it by, so
// that a node's health is checked the way its calls go.
func TestNoProxy(t *testing.T) {
	p := NewPool(Config{})
	defer p.Close(errors.New("closed"))
	for name, client := range map[string]*http.Client{"quick": p.quick, "bulk": p.bulk, "long": p.long, "lone": p.lone, "renewals": p.renewals} {
		if client.Transport.(withToken).RoundTripper.(*transport).current.Load().Proxy != nil {
			t.Errorf("%s connections use a proxy", name)
		}
	}
}
