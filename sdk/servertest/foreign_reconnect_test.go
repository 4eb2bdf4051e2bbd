package servertest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Another server answers at the address of a node for a while. When the way there leads to the node
// again, the client's connections still lead to the other server.
func TestAnotherServerIsLeft(t *testing.T) {
	asked := make(chan string, 1000)
	other := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		http.NotFound(w, req)
		select {
		case asked <- req.URL.Path:
		default:
		}
	}))
	other.Config.Protocols = new(http.Protocols)
	other.Config.Protocols.SetHTTP1(true)
	other.Config.Protocols.SetUnencryptedHTTP2(true)
	other.Start()
	defer other.Close()

	between := testkit.StartProxy(t, other.URL)
	c, err := conclave.Dial(t.Context(), []string{between.URL()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	// With a first revision, the watch opens its stream without a read before it.
	start, err := dial(t).Put(ctx, "misled", "before")
	if err != nil {
		t.Fatal(err)
	}
	var calls sync.WaitGroup
	calls.Go(func() {
		if _, err := c.Put(ctx, "misled", "x"); err != nil {
			t.Error("put:", err)
		}
	})
	calls.Go(func() {
		for event, err := range c.Watch(ctx, "misled", conclave.FromRevision(start), conclave.WithProgress(100*time.Millisecond)) {
			if err != nil {
				t.Error("watch:", err)
			}
			if event.Type == conclave.EventProgress {
				return
			}
		}
	})
	for put, watch := false, false; !put || !watch; {
		select {
		case path := <-asked:
			put = put || strings.HasSuffix(path, "/Put")
			watch = watch || strings.Contains(path, "/Watch")
		case <-ctx.Done():
			calls.Wait()
			t.Fatal("the other server is not asked")
		}
	}
	between.Route(endpoints[0])
	calls.Wait()
}
