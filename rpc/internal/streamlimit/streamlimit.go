// Package streamlimit counts the native API's streams and waits against the node's budget. It also keeps them
// from taking the last connections, which are for renewals, releases and other calls that do not wait.
package streamlimit

import (
	"context"
	"net/http"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// A stream or a wait that occupies a connection is rejected while more than these shares of the node's connections
// are in use. The rest is left for calls.
const newShare, replacementShare = 0.8, 0.9

type ownConnectionKey struct{}

// MarkHTTP1 wraps the handler of a stream or a wait, so that the package knows whether it occupies a connection.
func MarkHTTP1(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 {
			r = r.WithContext(context.WithValue(r.Context(), ownConnectionKey{}, w.Header()))
		}
		next.ServeHTTP(w, r)
	})
}

// MayWait counts a call that is about to block as a wait. It returns an error if there is no memory for that, or if
// the call must give up its connection instead.
func MayWait(ctx context.Context) error {
	if err := spareConnections(ctx, "waits over HTTP/1.1"); err != nil {
		return err
	}
	return budget.AccountOf(ctx).Stand()
}

func spareConnections(ctx context.Context, kind string) error {
	if crowded(ctx, newShare) {
		return apierror.Crowded("this node is near its limit of connections, and keeps the rest for calls: use fewer %s, or add nodes", kind)
	}
	return nil
}

// Watch counts a watch of keys, an election, instances or a session, unless there are too many.
func Watch(ctx context.Context, namespace string) error { return open(ctx, namespace, "watches") }

// Presence is Watch for a presence stream. Sessions that have attached a stream before may use the reserves,
// because they could be lost without it, as after the crash of a node.
func Presence(ctx context.Context, namespace string, attachedBefore func() bool) error {
	account := budget.AccountOf(ctx)
	account.Patient() // its end would count as a disconnect
	err := open(ctx, namespace, "presence streams (release_on_disconnect)")
	if err == nil || !attachedBefore() || crowded(ctx, replacementShare) || !budget.ConnOf(ctx).Keep() {
		return err
	}
	return account.HolderStream()
}

// Backup counts a backup, whose client may read slowly.
func Backup(ctx context.Context) error {
	account := budget.AccountOf(ctx)
	account.Patient()
	return account.Stream(Backups, budget.BackupBytes)
}

// Backups is the name of backups and restores in the budget, so that they have a reserve as a namespace does.
const Backups = "@backups"

func open(ctx context.Context, namespace, kind string) error {
	if err := spareConnections(ctx, kind); err != nil {
		return err
	}
	return budget.AccountOf(ctx).Stream(budget.Namespace(namespace), 0)
}

// crowded reports whether a request occupies a connection beyond a share of the limit. That connection
// is then closed after the response, because the client would keep it open.
func crowded(ctx context.Context, share float64) bool {
	response, occupies := ctx.Value(ownConnectionKey{}).(http.Header)
	node := budget.AccountOf(ctx).Node()
	if !occupies || node == nil {
		return false
	}
	if _, used := node.Connections(); used <= share {
		return false
	}
	response.Set("Connection", "close")
	return true
}
