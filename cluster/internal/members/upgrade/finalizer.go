// Package upgrade finalizes a rolling upgrade, at an operator's request or after a delay: it
// activates the newest command format. Until then, the log and the state have nothing that the
// previous release cannot read (promise U2).
//
// It may import api, catalog, router, membership and registration. Its one long-lived goroutine is
// the caller of Finalizer.Run.
package upgrade

import (
	"context"
	"errors"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	"github.com/conclavehq/conclave/cluster/internal/members/registration"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// checkPause is the time between two checks whether an upgrade is due.
const checkPause = 2 * time.Second

// Finalizer is safe for concurrent use.
type Finalizer struct {
	catalog   *catalog.Catalog
	router    *router.Router
	members   *membership.Controller
	registrar *registration.Registrar
	log       zerolog.Logger
}

// New returns the finalizer of a node.
func New(known *catalog.Catalog, routes *router.Router, members *membership.Controller, registrar *registration.Registrar, log zerolog.Logger) *Finalizer {
	return &Finalizer{catalog: known, router: routes, members: members, registrar: registrar, log: log}
}

// State asks the members for their binaries. It needs no quorum.
func (f *Finalizer) State(ctx context.Context) State {
	members := f.withSelf(f.members.Describe(ctx, f.catalog.Nodes()))
	return stateOf(f.catalog.Format(), members)
}

func (f *Finalizer) withSelf(members []membership.Member) []membership.Member {
	for i := range members {
		if members[i].Node.GetName() == f.catalog.Identity().Name {
			members[i].Binary = f.registrar.Binary()
		}
	}
	return members
}

// Finalize activates the newest format, unless a node is not running or does not support it.
func (f *Finalizer) Finalize(ctx context.Context) (State, error) {
	return f.finalize(ctx, func(State) bool { return true })
}

// finalize activates the newest format if due accepts the current state.
func (f *Finalizer) finalize(ctx context.Context, due func(State) bool) (State, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	members, err := f.members.List(ctx)
	if err == nil {
		err = f.catalog.Load(ctx) // List has waited for this node's replica
	}
	if err != nil {
		return State{}, err
	}
	state := stateOf(f.catalog.Format(), f.withSelf(members))
	switch {
	case state.Finalized() || !due(state):
		return state, nil
	case state.Blocked != "":
		return state, blocked(state.Blocked)
	}
	for _, m := range members {
		if err := f.raise(ctx, m.Node, state.Newest); err != nil {
			return state, err
		}
	}
	if state = stateOf(f.catalog.Format(), members); !state.Finalized() {
		return state, errRestarted
	}
	f.log.Info().Uint32("format", state.Active).Msg("the upgrade is finalized; nodes can no longer be rolled back")
	return state, nil
}

func blocked(reason string) error {
	return api.Reject(logv1.Reason_REASON_WRONG_STATE, "the upgrade cannot be finalized: %s", reason)
}

var errRestarted = blocked("a node was restarted or the members changed meanwhile; try again")

// raise registers a node again with a newer format. Every release can apply that command, so an
// interrupted finalization does not prevent a rollback: the format becomes active only with the last
// record. The command names the start whose binary was checked, and is rejected after a later one.
func (f *Finalizer) raise(ctx context.Context, record *logv1.Node, format uint32) error {
	if record.GetFormat() >= format {
		return nil
	}
	result, err := f.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_RegisterNode{RegisterNode: &logv1.RegisterNode{Node: &logv1.Node{
		Name: record.GetName(), Incarnation: record.GetIncarnation(), PeerUrl: record.GetPeerUrl(), ClientUrls: record.GetClientUrls(),
		Version: record.GetVersion(), Zone: record.GetZone(), Starts: record.GetStarts(), StartNonces: record.GetStartNonces(),
		Format: format,
	}}}})
	if _, rejected := errors.AsType[*api.RefusedError](err); rejected {
		return errRestarted
	}
	if err == nil && f.catalog.LoadAt(ctx, result.GetIndex()) != nil {
		return api.ErrOutcomeUnknown
	}
	return err
}

// Run finalizes the upgrade when all nodes have run their version for their --finalize-after, if
// this node leads the system shard then. It returns when ctx is done.
func (f *Finalizer) Run(ctx context.Context) {
	f.catalog.Reconcile(ctx, func(ctx context.Context) bool {
		own := f.registrar.Binary()
		if own.FinalizeInMs == nil || f.catalog.Format() >= entry.Format {
			return true
		}
		if own.GetFinalizeInMs() == 0 {
			state, err := f.finalize(ctx, func(s State) bool { return s.FinalizeIn != nil && *s.FinalizeIn == 0 })
			if err != nil && ctx.Err() == nil {
				f.log.Warn().Err(err).Msg("cannot finalize the upgrade; retrying")
			}
			if err == nil && state.Finalized() {
				return true
			}
		}
		pause.For(ctx, checkPause)
		return false
	})
}
