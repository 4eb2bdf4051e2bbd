package quota

import (
	"maps"
	"slices"
	"strings"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// nearPercent is the part of its size quota from which a namespace has an alarm.
const nearPercent = 80

func near(used, limit int64) bool { return limit > 0 && used > limit/100*nearPercent }

// Alarm is a namespace that is near or over a quota.
type Alarm struct {
	Name string
	ID   uint32
	// UsedBytes is its size, and MaxBytes and MaxWrites are its limits.
	UsedBytes, MaxBytes, MaxWrites int64
	// Throttled is set if it has recently exceeded its write quota. Each of the others implies those before it.
	Throttled, NearSize, RejectsJobs, OverSize, RejectsLocks bool
}

// Report returns the alarms that this node has measured, those that reject writes first. Its cost does not
// depend on the number of other tenants.
func (m *Monitor) Report() []*peerv1.QuotaAlarm {
	var rejecting, others []*peerv1.QuotaAlarm
	for key := range m.alarmed.Range {
		t := key.(*Tenant)
		if !m.hasAlarm(t) {
			if m.alarmed.Delete(t); !m.hasAlarm(t) { // otherwise it got one meanwhile
				continue
			}
			m.alarmed.Store(t, nil)
		}
		alarm := &peerv1.QuotaAlarm{NamespaceId: t.record.Load().GetId(), UsedBytes: t.size.used.Load(), Throttled: t.Throttled(), RejectsJobs: t.rejectsJobs(), RejectsLocks: t.RejectsLocks()}
		if alarm.Throttled || alarm.RejectsJobs || t.OverSize() {
			rejecting = append(rejecting, alarm)
		} else {
			others = append(others, alarm)
		}
	}
	return append(rejecting, others...)
}

func (m *Monitor) hasAlarm(t *Tenant) bool {
	return m.Tenant(t.record.Load().GetId()) == t && (t.Throttled() || t.rejectsJobs() || near(t.size.used.Load(), t.quota().GetMaxBytes()))
}

// Alarms combines this node's report with those of others, and returns the alarms by name.
func (m *Monitor) Alarms(reported []*peerv1.QuotaAlarm) []Alarm {
	all := make(map[uint32]Alarm)
	for _, r := range append(m.Report(), reported...) {
		ns, a := m.catalog.NamespaceByID(r.GetNamespaceId()), all[r.GetNamespaceId()]
		a.Name, a.ID, a.MaxBytes, a.MaxWrites = ns.GetName(), ns.GetId(), ns.GetQuota().GetMaxBytes(), ns.GetQuota().GetMaxWrites()
		a.UsedBytes, a.Throttled = max(a.UsedBytes, r.GetUsedBytes()), a.Throttled || r.GetThrottled() && a.MaxWrites > 0
		a.OverSize = a.MaxBytes > 0 && a.UsedBytes > a.MaxBytes
		a.RejectsLocks = a.OverSize && (a.RejectsLocks || r.GetRejectsLocks())
		a.RejectsJobs = a.RejectsJobs || a.OverSize || r.GetRejectsJobs() && a.MaxBytes > 0
		if a.NearSize = a.RejectsJobs || near(a.UsedBytes, a.MaxBytes); a.NearSize || a.Throttled {
			all[a.ID] = a
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b Alarm) int { return strings.Compare(a.Name, b.Name) })
}
