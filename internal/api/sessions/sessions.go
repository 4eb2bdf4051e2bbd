// Package sessions lists the living sessions of the SDK in a test's process, so that a
// test that moves the service's clock can move theirs, too. In other programs it lists
// none.
package sessions

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Session is a session and its claims.
type Session interface {
	// ClusterID identifies the cluster that granted it, and Endpoints are its client's.
	ClusterID() uint64
	Endpoints() []string
	// Left returns how long all of it lasts if nothing is renewed, also what it has asked for
	// and may have been granted; 0 if it has ended.
	Left() time.Duration
	// Look ends what has not been renewed in time.
	Look()
	// Renew renews it and extends its claims. It waits for those that the cluster must have
	// granted or refused by now.
	Renew(ctx context.Context) error
}

var (
	following atomic.Bool // since Follow was called

	living struct {
		sync.Mutex
		sessions map[Session]struct{}
	}
)

// Follow makes the list keep the sessions that begin from now on.
func Follow() {
	living.Lock()
	defer living.Unlock()
	if living.sessions == nil {
		living.sessions = make(map[Session]struct{})
	}
	following.Store(true)
}

// Add adds a session until leave is called.
func Add(s Session) (leave func()) {
	Between(s.ClusterID(), func() {
		living.Lock()
		defer living.Unlock()
		living.sessions[s] = struct{}{}
	})
	return func() {
		living.Lock()
		defer living.Unlock()
		delete(living.sessions, s)
	}
}

// Of returns the living sessions that a cluster granted.
func Of(clusterID uint64) []Session {
	living.Lock()
	defer living.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(living.sessions)), func(s Session) bool {
		return s.ClusterID() != clusterID || s.Left() == 0
	})
}

// temporary has the IDs of the clusters that tests have started in this process.
var temporary sync.Map

// MarkTemporary notes that a cluster ends with its test, so that the SQL fence may replace the tokens of earlier ones.
func MarkTemporary(clusterID uint64) { temporary.Store(clusterID, true) }

// IsTemporary reports whether MarkTemporary was called for a cluster.
func IsTemporary(clusterID uint64) bool {
	_, marked := temporary.Load(clusterID)
	return marked
}
