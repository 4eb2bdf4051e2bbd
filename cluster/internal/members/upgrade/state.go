package upgrade

import (
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// State is the state of the cluster's upgrade.
type State struct {
	// Active is the command format in use, and Newest the newest that any node supports.
	Active, Newest uint32
	// Blocked is why the upgrade cannot be finalized now. It is empty if it can, or is finalized.
	Blocked string
	// FinalizeIn is the time until automatic finalization, nil if none is scheduled.
	FinalizeIn *time.Duration
	Nodes      []Node
}

// Node is a member and its binary.
type Node struct {
	Name, Version string
	// Format is the newest that it supports, 0 if it is unreachable.
	Format uint32
}

// Finalized reports whether the newest format is active.
func (s State) Finalized() bool { return s.Active >= s.Newest }

// stateOf returns the state of a cluster with an active format.
func stateOf(active uint32, members []membership.Member) State {
	s := State{Active: active, Newest: entry.Format}
	for _, m := range members {
		s.Nodes = append(s.Nodes, Node{Name: m.Node.GetName(), Version: m.Version(), Format: m.Binary.GetFormat()})
		s.Newest = max(s.Newest, m.Binary.GetFormat())
	}
	if s.Finalized() {
		return s
	}
	left, automatic := time.Duration(0), true
	for _, m := range members {
		if s.Blocked = obstacle(m, s.Newest); s.Blocked != "" {
			return s
		}
		automatic = automatic && m.Binary.FinalizeInMs != nil
		left = max(left, time.Duration(m.Binary.GetFinalizeInMs())*time.Millisecond)
	}
	if automatic {
		s.FinalizeIn = &left
	}
	return s
}

// obstacle returns why a member prevents the activation of a format, or "". A node that is down may
// be in the middle of a rollback, or unable to run the new version.
func obstacle(m membership.Member, format uint32) string {
	switch name := m.Node.GetName(); {
	case !m.Reachable:
		return fmt.Sprintf("node %q is unreachable; start it, or remove it with `conclave member remove`", name)
	case m.Binary.GetFormat() < format:
		return fmt.Sprintf("node %q runs an older version; upgrade it", name)
	case m.Binary.GetStart() != m.Node.GetStarts() && m.Status != nil && !api.Active(m.Status):
		return fmt.Sprintf("node %q has stepped aside, so it cannot register its version; repair it as `conclave status` says", name)
	case m.Binary.GetStart() != m.Node.GetStarts():
		return fmt.Sprintf("node %q is starting; wait until it is ready", name)
	}
	return ""
}
