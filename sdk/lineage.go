package conclave

import (
	"cmp"
	"context"
	"strings"
	"sync/atomic"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// clusterIdentity identifies the history to which revisions belong. A restored cluster has another
// ID. One that is recreated with the same flags has the same ID, but its namespaces are new. A field
// is 0 if the node does not report it.
type clusterIdentity struct {
	id      uint64
	created int64 // of the client's namespace, in Unix nanoseconds
}

func (a clusterIdentity) differs(b clusterIdentity) bool {
	return a.id != 0 && b.id != 0 && a.id != b.id || a.created != 0 && b.created != 0 && a.created != b.created
}

// lineage keeps a stream in the cluster in which it began (promise D4). The identity is read before
// the first connection and after each later one has opened, so no replacement falls in between.
// A nil lineage checks nothing.
type lineage struct {
	origin clusterIdentity
	begun  bool
}

// opening is called before a connection is opened.
func (l *lineage) opening(ctx context.Context, c *Client, at *node) (err error) {
	if l != nil && !l.begun {
		l.origin, err = at.identities.read(ctx, c, at)
	}
	return err
}

// opened is called before the first message of a connection is used.
func (l *lineage) opened(ctx context.Context, c *Client, at *node) error {
	if l == nil {
		return nil
	}
	if !l.begun && l.origin.id != 0 && l.origin.created != 0 {
		l.begun = true
		return nil
	}
	now, err := at.identities.read(ctx, c, at)
	if err != nil {
		return err
	}
	if now.differs(l.origin) {
		return &Error{Reason: reasonClusterReplaced, Message: "the cluster was recreated or restored, so changes may be missing; read the current state again"}
	}
	l.begun, l.origin = true, clusterIdentity{cmp.Or(l.origin.id, now.id), cmp.Or(l.origin.created, now.created)}
	return nil
}

// check is opening and opened for a caller without a connection. It retries.
func (l *lineage) check(ctx context.Context, c *Client) error {
	for a := (attempts{client: c, effect: reads}); ; {
		if err := a.ended(ctx); err != nil {
			return err
		}
		at := c.endpoints.pick()
		err := l.opening(ctx, c, at)
		if err == nil {
			err = l.opened(ctx, c, at)
		}
		if err == nil {
			return nil
		}
		if err := a.failed(ctx, at, err); err != nil {
			return err
		}
	}
}

// identityReader shares the reads of a node's cluster identity among streams that open together.
type identityReader struct {
	started atomic.Uint64 // the number of reads so far
	turn    chan struct{} // holds a token while a caller uses the fields below

	number   uint64 // of the last read that has a result
	identity clusterIdentity
	err      error
}

// read returns the result of a read that began after the call.
func (r *identityReader) read(ctx context.Context, c *Client, at *node) (clusterIdentity, error) {
	earlier := r.started.Load()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return clusterIdentity{}, context.Cause(ctx)
	}
	if r.number > earlier {
		return r.identity, r.err
	}
	number := r.started.Add(1)
	identity, err := c.identityAt(ctx, at)
	if ctx.Err() == nil {
		r.number, r.identity, r.err = number, identity, err
	}
	return identity, err
}

// identityAt makes one attempt to read the identity, over the connection of the streams.
func (c *Client) identityAt(ctx context.Context, at *node) (identity clusterIdentity, _ error) {
	status, err := callNode(ctx, c, at, at.long.Services, c.requestTimeout, procedures.GetStatus, false, &conclavev1.GetStatusRequest{})
	if err != nil && !isUnreported(err) {
		return identity, err
	}
	identity.id = status.GetClusterId()
	name, _, _ := strings.Cut(c.Namespace(), "@")
	list, err := callNode(ctx, c, at, at.long.Services, c.requestTimeout, procedures.ListNamespaces, false, &conclavev1.ListNamespacesRequest{Name: name})
	if err != nil && !isUnreported(err) {
		return identity, err
	}
	for _, n := range list.GetNamespaces() {
		identity.created = n.GetCreated().AsTime().UnixNano()
	}
	return identity, nil
}

// isUnreported reports whether an endpoint does not serve a call, as a proxy for streams alone.
func isUnreported(err error) bool {
	e := fromWire(err)
	return e.notConclave || e.Reason == reasonUnimplemented
}
