// Package streamlimit limits the native API's watches and presence streams, each of which takes about
// 40 KiB for as long as it is open. It also keeps these streams and blocked calls from taking the last
// connections, which are for renewals, releases and other calls that do not wait.
package streamlimit

import (
	"context"
	"math"
	"net/http"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// A stream or a wait that occupies a connection is rejected while more than these shares of the node's connections
// are in use. The rest is left for calls.
const newShare, replacementShare = 0.8, 0.9

// Limiter is safe for concurrent use.
type Limiter struct {
	most              int64
	watches, presence *budget.Budget
	connectionsUsed   func() float64
}

// New returns a limiter for most watches, and as many presence streams. connectionsUsed returns the share
// of the connection limit that is in use, and may be nil.
func New(most int64, connectionsUsed func() float64) *Limiter {
	return &Limiter{most, budget.New(most, math.MaxInt64/2), budget.New(most/2, math.MaxInt64/2), connectionsUsed}
}

type ownConnectionKey struct{}

// MarkHTTP1 wraps the handler of a stream or a wait, so that the limiter knows whether it occupies a connection.
func MarkHTTP1(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 {
			r = r.WithContext(context.WithValue(r.Context(), ownConnectionKey{}, w.Header()))
		}
		next.ServeHTTP(w, r)
	})
}

// MayWait returns an error if a call that is about to block must give up its connection instead.
func (l *Limiter) MayWait(ctx context.Context) error {
	return l.spareConnections(ctx, "waits over HTTP/1.1")
}

func (l *Limiter) spareConnections(ctx context.Context, kind string) error {
	if l.crowded(ctx, newShare) {
		return overloaded("this node is near its limit of connections, and keeps the rest for calls: use fewer %s, or add nodes", kind)
	}
	return nil
}

// Watch runs a watch of keys, an election, instances or a session, unless there are too many.
func (l *Limiter) Watch(ctx context.Context, namespace string, run func() error) error {
	claim, err := l.reserve(ctx, l.watches, namespace, "watches")
	if err != nil {
		return err
	}
	defer claim.Release()
	return run()
}

// Presence is Watch for a presence stream. Half of the limit is kept for sessions that have attached a
// stream before, because they could be lost without it, as after the crash of a node.
func (l *Limiter) Presence(ctx context.Context, namespace string, attachedBefore func() bool, run func() error) error {
	claim, err := l.reserve(ctx, l.presence, namespace, "presence streams (release_on_disconnect)")
	if err != nil {
		if !attachedBefore() {
			return err
		}
		if open, _ := l.presence.Used(); open >= l.most || l.crowded(ctx, replacementShare) {
			return err
		}
		claim = l.presence.ForceFor(0, func() string { return budget.Namespace(namespace) })
	}
	defer claim.Release()
	return run()
}

func (l *Limiter) reserve(ctx context.Context, from *budget.Budget, namespace, kind string) (budget.Claim, error) {
	if err := l.spareConnections(ctx, kind); err != nil {
		return budget.Claim{}, err
	}
	claim, ok := from.ReserveFor(0, func() string { return budget.Namespace(namespace) })
	if !ok {
		return claim, overloaded("this node has no memory for more %s: use fewer, raise its --memory-limit, or add nodes", kind)
	}
	return claim, nil
}

// crowded reports whether a request occupies a connection beyond a share of the limit. That connection
// is then closed after the response, because the client would keep it open.
func (l *Limiter) crowded(ctx context.Context, share float64) bool {
	response, occupies := ctx.Value(ownConnectionKey{}).(http.Header)
	if !occupies || l.connectionsUsed == nil || l.connectionsUsed() <= share {
		return false
	}
	response.Set("Connection", "close")
	return true
}

func overloaded(format, kind string) error {
	f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_OVERLOADED, format, kind)
	f.Info.RetryAfter = durationpb.New(time.Second)
	return f
}
