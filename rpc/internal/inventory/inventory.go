// Package inventory finds out what a cluster has that a snapshot of one namespace leaves out.
// Its reads are serializable, so it works without a quorum.
package inventory

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
)

// Format is a file format for snapshots of one namespace. Each has less than the one before.
type Format int

// The formats.
const (
	Conclave Format = iota + 1
	Keys
	Etcd
)

// Formats are the formats by name.
var Formats = map[string]Format{"conclave": Conclave, "keys": Keys, "etcd": Etcd}

// Cluster answers queries.
type Cluster interface {
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
}

// kind is a resource type other than keys and leases.
type kind struct {
	name string
	// last is the last format that has it.
	last  Format
	first *queryv1.Query
	count func(*queryv1.Answer) int
}

// kinds returns new queries each time, because the rights change them.
func kinds() []kind {
	type answer = *queryv1.Answer
	return []kind{
		{"queues and their jobs", Conclave, &queryv1.Query{Body: &queryv1.Query_ListQueues{ListQueues: &queryv1.ListQueues{Limit: 1}}},
			func(a answer) int { return len(a.GetListQueues().GetQueues()) }},
		{"schedules", Conclave, &queryv1.Query{Body: &queryv1.Query_ListSchedules{ListSchedules: &queryv1.ListSchedules{Limit: 1}}},
			func(a answer) int { return len(a.GetListSchedules().GetSchedules()) }},
		{"counters", Keys, &queryv1.Query{Body: &queryv1.Query_ListCounters{ListCounters: &queryv1.ListCounters{Limit: 1}}},
			func(a answer) int { return len(a.GetListCounters().GetCounters()) }},
		{"rate limits", Keys, &queryv1.Query{Body: &queryv1.Query_ListRates{ListRates: &queryv1.ListRates{Limit: 1, Fixed: true}}},
			func(a answer) int { return len(a.GetListRates().GetRates()) }},
		{"mutexes", Conclave, &queryv1.Query{Body: &queryv1.Query_ListMutexes{ListMutexes: &queryv1.ListMutexes{Limit: 1}}},
			func(a answer) int { return len(a.GetListMutexes().GetMutexes()) }},
		{"elections", Conclave, &queryv1.Query{Body: &queryv1.Query_ListElections{ListElections: &queryv1.ListElections{Limit: 1}}},
			func(a answer) int { return len(a.GetListElections().GetElections()) }},
		{"services", Conclave, &queryv1.Query{Body: &queryv1.Query_ListServices{ListServices: &queryv1.ListServices{Limit: 1}}},
			func(a answer) int { return len(a.GetListServices().GetServices()) }},
		{"barriers", Conclave, &queryv1.Query{Body: &queryv1.Query_ListBarriers{ListBarriers: &queryv1.ListBarriers{Limit: 1}}},
			func(a answer) int { return len(a.GetListBarriers().GetBarriers()) }},
		{"partition groups", Conclave, &queryv1.Query{Body: &queryv1.Query_ListGroups{ListGroups: &queryv1.ListGroups{Limit: 1}}},
			func(a answer) int { return len(a.GetListGroups().GetGroups()) }},
	}
}

// Omitted describes what exists and is not in a snapshot of a namespace. It names resource types
// even if the caller may not read them, and other namespaces only to an administrator.
func Omitted(ctx context.Context, c Cluster, where api.Namespace, format Format, users auth.Export) ([]string, error) {
	omitted, err := beyond(ctx, c, where.Shard, where.ID, format)
	if err != nil {
		return nil, err
	}
	if format == Keys && !users.Administrator {
		omitted = append(omitted, "any counters and rate limits that the user may not read")
	}
	var others []string
	if !users.Tenant { // a tenant's snapshot must not depend on the shards of others
		others, err = othersInUse(ctx, c, where, api.ReadOptions{Serializable: true}, orIfUnavailable(used, true))
	}
	switch {
	case err != nil:
		return nil, err
	case len(others) > 0 && users.Administrator:
		omitted = append(omitted, "other namespaces ("+Names(others)+")")
	case len(others) > 0:
		omitted = append(omitted, "other namespaces")
	}
	if format != Etcd && users.Exists {
		omitted = append(omitted, "users and roles")
	}
	return append(omitted, users.Omitted...), nil
}

// OmitsJobs reports whether a snapshot in the format etcd would omit jobs or schedules. A tenant's snapshot
// concerns only its own namespace.
func OmitsJobs(ctx context.Context, c Cluster, where api.Namespace, users auth.Export) (bool, error) {
	read := api.ReadOptions{Serializable: true}
	if found, err := hasJobs(ctx, c, &logv1.Namespace{Id: where.ID, ShardId: where.Shard}, read); found || err != nil || users.Tenant {
		return found, err
	}
	others, err := othersInUse(ctx, c, where, read, orIfUnavailable(hasJobs, false))
	return len(others) > 0, err
}

// hasJobs reports whether a namespace has a schedule, or a job in any state.
func hasJobs(ctx context.Context, c Cluster, ns *logv1.Namespace, read api.ReadOptions) (bool, error) {
	answer, err := ask(ctx, c, ns.GetShardId(), read, &queryv1.Query{NamespaceId: ns.GetId(), Body: &queryv1.Query_ListSchedules{ListSchedules: &queryv1.ListSchedules{Limit: 1}}})
	if err != nil || len(answer.GetListSchedules().GetSchedules()) > 0 {
		return err == nil, err
	}
	for after, more := "", true; more; more = answer.GetListQueues().GetMore() {
		page := &queryv1.ListQueues{After: after, Limit: 1000}
		if answer, err = ask(ctx, c, ns.GetShardId(), read, &queryv1.Query{NamespaceId: ns.GetId(), Body: &queryv1.Query_ListQueues{ListQueues: page}}); err != nil {
			return false, err
		}
		for _, q := range answer.GetListQueues().GetQueues() {
			if after = q.GetQueue(); q.GetReady()+q.GetDelayed()+q.GetClaimed()+q.GetDead()+q.GetDone()+q.GetBlocked() > 0 {
				return true, nil
			}
		}
	}
	return false, nil
}

// beyond returns the resource types of a namespace that a format lacks.
func beyond(ctx context.Context, c Cluster, shard uint64, namespace uint32, format Format) (names []string, err error) {
	for _, k := range kinds() {
		if format <= k.last {
			continue
		}
		k.first.NamespaceId = namespace
		answer, err := ask(ctx, c, shard, api.ReadOptions{Serializable: true}, k.first)
		if err != nil {
			return nil, err
		}
		if k.count(answer) > 0 {
			names = append(names, k.name)
		}
	}
	return names, nil
}

// OthersInUse returns the names of the other namespaces that have been written to.
func OthersInUse(ctx context.Context, c Cluster, where api.Namespace, read api.ReadOptions) (names []string, err error) {
	return othersInUse(ctx, c, where, read, used)
}

// useCheck reports whether a namespace has been written to.
type useCheck func(ctx context.Context, c Cluster, ns *logv1.Namespace, read api.ReadOptions) (bool, error)

func othersInUse(ctx context.Context, c Cluster, where api.Namespace, read api.ReadOptions, check useCheck) (names []string, err error) {
	all, err := ask(ctx, c, api.SystemShard, read, &queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	if err != nil {
		return nil, err
	}
	for _, ns := range all.GetListNamespaces().GetNamespaces() {
		if ns.GetId() == where.ID || ns.GetState() != logv1.Namespace_STATE_ACTIVE {
			continue
		}
		inUse, err := check(ctx, c, ns, read)
		if err != nil {
			return nil, err
		}
		if inUse {
			names = append(names, ns.GetName())
		}
	}
	return names, nil
}

func used(ctx context.Context, c Cluster, ns *logv1.Namespace, read api.ReadOptions) (bool, error) {
	head, err := c.Query(auth.Node(ctx), ns.GetShardId(), read, &queryv1.Query{NamespaceId: ns.GetId(), Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
	if err != nil {
		return false, err
	}
	// A rejection means that this replica does not have the namespace yet, or not any more.
	if head.GetRefusal() != nil || head.GetRevision() > 1 {
		return true, nil
	}
	found, err := beyond(ctx, c, ns.GetShardId(), ns.GetId(), Etcd)
	return len(found) > 0, err
}

// otherTimeout is how long a snapshot waits for the shard of another namespace.
const otherTimeout = time.Second

// orIfUnavailable returns a check that assumes a result for the namespaces of an unavailable shard, so that
// the snapshot of another one does not fail.
func orIfUnavailable(check useCheck, assumed bool) useCheck {
	unavailable := make(map[uint64]bool)
	return func(ctx context.Context, c Cluster, ns *logv1.Namespace, read api.ReadOptions) (bool, error) {
		if unavailable[ns.GetShardId()] {
			return assumed, nil
		}
		brief, cancel := context.WithTimeout(ctx, otherTimeout)
		defer cancel()
		found, err := check(brief, c, ns, read)
		if err != nil {
			unavailable[ns.GetShardId()], found = true, assumed
		}
		return found, ctx.Err()
	}
}

// maxNames is the number of namespaces in a message.
const maxNames = 10

// Names lists namespaces for a message.
func Names(names []string) string {
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}

func ask(ctx context.Context, c Cluster, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	answer, err := c.Query(auth.Node(ctx), shard, read, q)
	if err == nil && answer.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: answer.GetRefusal()}
	}
	return answer, err
}
