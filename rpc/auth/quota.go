package auth

import (
	"context"
	"slices"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// CreateNamespace creates a namespace.
func (g *Guard) CreateNamespace(ctx context.Context, name string, opts api.NamespaceOptions) (created *logv1.Namespace, err error) {
	err = g.administer(ctx, "create namespace "+name, func(ctx context.Context) error {
		created, err = g.cluster.CreateNamespace(ctx, name, opts)
		return err
	})
	return created, err
}

// SetQuota changes the limits of a namespace. The namespace's own administrator may not.
func (g *Guard) SetQuota(ctx context.Context, name string, maxBytes, maxWrites *int64) (changed *logv1.Namespace, err error) {
	err = g.administer(ctx, "set the quota of namespace "+name, func(ctx context.Context) error {
		changed, err = g.cluster.SetQuota(ctx, name, maxBytes, maxWrites)
		return err
	})
	return changed, err
}

// NamespaceSizes is cluster.NamespaceSizes for the namespaces whose size the caller may see.
func (g *Guard) NamespaceSizes(ctx context.Context, namespaces []*logv1.Namespace) map[uint32]int64 {
	t := g.table.Load()
	u, refusal := t.allow(ctx, 0, func(func(entry.Need)) {})
	if refusal != nil || t.behind(g.cluster.Floor(api.SystemShard)) {
		return nil
	}
	return g.cluster.NamespaceSizes(ctx, slices.DeleteFunc(slices.Clone(namespaces), func(ns *logv1.Namespace) bool { return !u.seesSize(ns.GetId()) }))
}

// QuotaAlarms returns the alarms that a viewer may see. In a namespace that it only uses, those are the
// ones that the errors of its writes would show, and they have no size.
func (g *Guard) QuotaAlarms(v Viewer) (visible []cluster.QuotaAlarm) {
	if g == nil {
		return nil
	}
	for _, alarm := range g.cluster.QuotaAlarms() {
		if !v.user.seesSize(alarm.ID) {
			alarm.NearSize, alarm.UsedBytes = alarm.OverSize || alarm.RejectsJobs, 0
		}
		if (v.user.seesSize(alarm.ID) || v.user.enters(alarm.ID)) && (alarm.NearSize || alarm.Throttled) {
			visible = append(visible, alarm)
		}
	}
	return visible
}

// seesSize reports whether a user may see the size of a namespace: as one who sets its quota, or who
// may see its metrics.
func (u *user) seesSize(namespace uint32) bool {
	return u.may(0, clusterAdmin) || u.readsAll(namespace, measured)
}

// KnownMapping returns the ID of the caller's etcd namespace in this node's copy of the permissions, 0
// if it has none. It never waits, and may be outdated, so it must not choose the data of a call.
func (g *Guard) KnownMapping(ctx context.Context) uint32 {
	if g == nil {
		return 0
	}
	id, _ := g.table.Load().mappingOf(ctx)
	return id
}

// DiskReserves is cluster.DiskReserves. g may be nil.
func (g *Guard) DiskReserves() map[string]int64 {
	if g == nil {
		return nil
	}
	return g.cluster.DiskReserves()
}
