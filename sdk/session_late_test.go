package conclave

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// A session that was requested while the service was away has its whole TTL when
// NewSession returns.
func TestSessionBeginsWithWholeTTL(t *testing.T) {
	for name, open := range map[string]func(context.Context, *Client) (*Session, error){
		"new":    func(ctx context.Context, c *Client) (*Session, error) { return c.NewSession(ctx, WithTTL(ttlDefault)) },
		"attach": func(ctx context.Context, c *Client) (*Session, error) { return c.AttachSession(ctx, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				back, node := time.Now().Add(ttlDefault*3/4), (&fakeNode{}).handler()
				away := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if time.Now().Before(back) {
						broken()
					}
					node.ServeHTTP(w, r)
				})
				s, err := open(t.Context(), dial(t, []string{"http://a"}, network{"a": away}.everywhere()))
				if err != nil {
					t.Fatal(err)
				}
				if left := s.Remaining(); left < ttlDefault-grant.Margin(ttlDefault, 0)-time.Second {
					t.Errorf("%v are left of %v", left, s.TTL())
				}
				s.Detach()
			})
		})
	}
}
