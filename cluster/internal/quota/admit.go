package quota

import (
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Submitter has a replica propose encoded commands, as leader.Leader.Submit does.
type Submitter interface {
	Submit(to *replica.Replica, places []leader.Place, commands [][]byte) ([]leader.Place, error)
}

// Submit passes commands to next, except those whose namespace is over a quota. They fail with an
// *api.QuotaError. A nil Monitor admits everything.
func (m *Monitor) Submit(next Submitter, to *replica.Replica, places []leader.Place, commands [][]byte) ([]leader.Place, error) {
	if m == nil || m.tenants.Load() == nil {
		return next.Submit(to, places, commands)
	}
	tenants, now := m.current(), time.Now()
	var charged []*tenant
	var rejections []error // nil until there is one
	admitted := make([][]byte, 0, len(commands))
	for i, command := range commands {
		if t := tenants[entry.NamespaceOf(command)]; t != nil && entry.MarksOf(command).Grows {
			tookToken, err := t.admit(command, now)
			if err != nil {
				if rejections == nil {
					rejections = make([]error, len(commands))
				}
				rejections[i] = err
				continue
			}
			if tookToken {
				charged = append(charged, t)
			}
		}
		admitted = append(admitted, command)
	}
	// Even without commands, this fails on a replica that does not lead, and whose view is not binding.
	queued, err := next.Submit(to, nil, admitted)
	if err != nil {
		for _, t := range charged {
			t.writes.refund()
		}
		return nil, err
	}
	for i := range commands {
		if rejections != nil && rejections[i] != nil {
			places = append(places, leader.Rejected(rejections[i]))
		} else {
			places, queued = append(places, queued[0]), queued[1:]
		}
	}
	return places, nil
}

// admit checks a command that may grow the state against the tenant's limits.
func (t *tenant) admit(command []byte, now time.Time) (tookToken bool, err error) {
	ns := t.record.Load()
	maxBytes, maxWrites := ns.GetQuota().GetMaxBytes(), ns.GetQuota().GetMaxWrites()
	if used := t.size.used.Load(); maxBytes > 0 && used > maxBytes && t.size.exceeded.Load() && !Exempt(command) {
		t.rejectedBySize.Add(1)
		return false, &api.QuotaError{Message: fmt.Sprintf(
			"namespace %q uses %d bytes and is over its size quota of %d; delete and compact, or raise --max-size", ns.GetName(), used, maxBytes)}
	}
	if maxWrites <= 0 {
		return false, nil
	}
	wait := t.writes.take(maxWrites, now)
	if wait == 0 || Exempt(command) {
		return wait == 0, nil
	}
	t.rejectedByWrites.Add(1)
	return false, &api.QuotaError{RetryAfter: wait, Message: fmt.Sprintf(
		"namespace %q is over its write quota of %d per second (--max-writes)", ns.GetName(), maxWrites)}
}

// Exempt reports whether a command is admitted although it is marked as growing the state.
func Exempt(encoded []byte) bool {
	var command logv1.Command
	if command.UnmarshalVTUnsafe(encoded) != nil {
		return false
	}
	switch body := command.GetBody().(type) {
	case *logv1.Command_UpdateInstance:
		return len(body.UpdateInstance.GetMetadata()) == 0 // an instance must be able to drain or report a failure
	case *logv1.Command_RestoreNamespace:
		return true // only an administrator of the cluster restores, and a rejected part would fail it
	}
	return false
}
