package stats

import "sync"

// GrantKinds is one more than the highest LostEvent.Kind.
const GrantKinds = 6

// Losses counts what the clients of one namespace have lost. It is a plain value.
type Losses struct {
	// Sessions counts those that expired, and Disconnected those among them that were disconnected.
	Sessions, Disconnected int64
	// Expired, Limited (at a time limit) and Broken count grants by LostEvent.Kind.
	Expired, Limited, Broken [GrantKinds]int64
	// ExpiredInstances and RemovedInstances count service instances. An administrator has removed the latter.
	ExpiredInstances, RemovedInstances int64
}

// Plus returns the sum of two counts.
func (l Losses) Plus(other Losses) Losses {
	l.Sessions += other.Sessions
	l.Disconnected += other.Disconnected
	l.ExpiredInstances += other.ExpiredInstances
	l.RemovedInstances += other.RemovedInstances
	for kind := range GrantKinds {
		l.Expired[kind] += other.Expired[kind]
		l.Limited[kind] += other.Limited[kind]
		l.Broken[kind] += other.Broken[kind]
	}
	return l
}

// NewLosses collects a replica's losses by namespace ID until they are taken.
type NewLosses struct {
	mu     sync.Mutex
	losses map[uint32]Losses
}

// Add adds to the losses of a namespace.
func (n *NewLosses) Add(namespace uint32, losses Losses) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.losses == nil {
		n.losses = make(map[uint32]Losses)
	}
	n.losses[namespace] = n.losses[namespace].Plus(losses)
}

// Take returns the losses since the last call.
func (n *NewLosses) Take() map[uint32]Losses {
	n.mu.Lock()
	defer n.mu.Unlock()
	losses := n.losses
	n.losses = nil
	return losses
}
