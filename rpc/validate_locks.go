package rpc

import (
	"fmt"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const (
	// maxParts is how many mutexes one request can be for, and how many holds it can name.
	maxParts = 16
	// maxKeeps is how many holds a caller can keep while it waits.
	maxKeeps = 64
	// maxChecked is how many grants one request can check.
	maxChecked = 1000
	// maxUnits is how many units of a mutex can be in use.
	maxUnits = 10_000
)

func (c *check) acquireLocks(req *conclavev1.AcquireLocksRequest) {
	between(c, "parts", len(req.GetParts()), 1, maxParts)
	seen := map[string]bool{}
	for i, part := range req.GetParts() {
		c.within(fmt.Sprintf("parts[%d].", i), func() {
			c.name("name", part.GetName())
			between(c, "units", part.GetUnits(), 0, maxUnits)
			between(c, "room", part.GetRoom(), 0, maxUnits)
			if part.GetRoom() > 0 && part.GetUnits() > part.GetRoom() {
				c.invalid("units", "must be at most room, %d, not %d", part.GetRoom(), part.GetUnits())
			}
			if part.GetUpgradable() && part.GetUnits() != 1 {
				c.invalid("upgradable", "requires 1 unit, not %d", part.GetUnits())
			}
			if seen[part.GetName()] {
				c.invalid("name", "%q is listed twice", part.GetName())
			}
			seen[part.GetName()] = true
		})
	}
	c.lease("lease_id", req.GetLeaseId())
	c.separate(req)
	c.ask(askOf(req))
	c.wait(req.GetWait(), req.GetWaitForever())
	c.duration("lock_delay", req.GetLockDelay(), 0, maxLockDelay)
	c.timeLimit("time_limit", req.GetTimeLimit())
	c.card(req.GetCard())
	c.keeps(req.GetKeeps())
}

func (c *check) ask(ask uint64) {
	if ask == 0 {
		c.invalid("ask", "is required: a number that identifies the request for CancelLocks")
	}
}

func (c *check) holds(field string, holds []*conclavev1.HoldRef) {
	between(c, field, len(holds), 1, maxParts)
	for i, hold := range holds {
		c.within(fmt.Sprintf("%s[%d].", field, i), func() { c.hold(hold) })
	}
}

func (c *check) hold(hold *conclavev1.HoldRef) {
	c.name("name", hold.GetName())
	c.token("token", hold.GetToken())
}

func (c *check) keeps(holds []*conclavev1.HoldRef) {
	if len(holds) > 0 {
		between(c, "keeps", len(holds), 1, maxKeeps)
	}
	for i, hold := range holds {
		c.within(fmt.Sprintf("keeps[%d].", i), func() { c.hold(hold) })
	}
}

func (c *check) cancelLocks(req *conclavev1.CancelLocksRequest) {
	c.lease("lease_id", req.GetLeaseId())
	c.ask(req.GetAsk())
	between(c, "names", len(req.GetNames()), 1, maxParts)
	for i, name := range req.GetNames() {
		c.name(fmt.Sprintf("names[%d]", i), name)
	}
}

func (c *check) changeLock(req *conclavev1.ChangeLockRequest) {
	c.within("hold.", func() { c.hold(req.GetHold()) })
	c.wait(req.GetWait(), req.GetWaitForever())
	if req.GetWait() != nil || req.GetWaitForever() {
		c.ask(askOf(req))
	}
	c.separate(req)
	c.keeps(req.GetKeeps())
}

// grants accepts the grants that a session asks to check.
func (c *check) grants(grants []*conclavev1.Grant) {
	if len(grants) > maxChecked {
		c.tooLarge("check", "has %d grants; check at most %d in one request", len(grants), maxChecked)
		return
	}
	for i, grant := range grants {
		c.within(fmt.Sprintf("check[%d].", i), func() {
			if grant.GetKind() == conclavev1.Lost_KIND_UNSPECIFIED {
				c.invalid("kind", "is required, for example KIND_MUTEX")
			}
			known(c, "kind", grant.GetKind(), conclavev1.Lost_Kind_name)
			c.name("name", grant.GetName())
			c.token("token", grant.GetToken())
		})
	}
}
