package conclave

import (
	"context"
	"maps"
	"sync"
)

// maxRegistrations is the size above which registrations forgets those of lost sessions.
const maxRegistrations = 10_000

// registrations has a client's latest Registration of each instance, so that the next one
// can take over from it. It keeps those whose session was lost.
type registrations struct {
	mu     sync.Mutex
	latest map[instanceName]*Registration
}

func (all *registrations) get(name instanceName) *Registration {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.latest[name]
}

// add records a registration that its caller has not seen yet.
func (all *registrations) add(r *Registration) {
	name := instanceName{r.instance.Service, r.instance.ID}
	all.mu.Lock()
	defer all.mu.Unlock()
	if earlier := all.latest[name]; earlier != nil && earlier.session == r.session {
		r.takeOver(earlier)
	}
	if all.latest == nil {
		all.latest = make(map[instanceName]*Registration)
	}
	if len(all.latest) == maxRegistrations {
		maps.DeleteFunc(all.latest, func(_ instanceName, r *Registration) bool { return r.ctx.Err() != nil })
	}
	all.latest[name] = r
	context.AfterFunc(r.ctx, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if all.latest[name] == r && !r.lostWithSession() {
			delete(all.latest, name)
		}
	})
}

// takeOver makes r the successor of a registration of the same session and ID.
func (r *Registration) takeOver(earlier *Registration) {
	if earlier.Instance().Created == r.instance.Created {
		r.health = earlier.health
		earlier.observe(r.instance)
		return
	}
	earlier.cancel(&Error{Reason: reasonLost, Message: registeredAgain})
}

// superseded reports whether the instance was removed and its session has registered the ID
// again. The service cannot tell requests for the two apart.
func (r *Registration) superseded() bool {
	own := r.Instance()
	latest := r.session.client.registrations.get(instanceName{own.Service, own.ID})
	return latest != nil && latest.session == r.session && latest.Instance().Created != own.Created
}

func (r *Registration) lostWithSession() bool {
	return r.ctx.Err() != nil && isReason(context.Cause(r.ctx), reasonSessionLost, reasonSessionExpired)
}

// lostWhileDrained reports whether the instance was lost with its session while somebody else
// had drained it.
func (r *Registration) lostWhileDrained(ctx context.Context) bool {
	if !r.lostWithSession() {
		return false
	}
	// The service may still have the instance. If not, the last known status applies; and if the
	// service is unreachable, the registration that follows reports it.
	_ = r.update(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.instance.Status == InstanceDraining && !r.ownDrain
}
