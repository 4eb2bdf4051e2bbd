// Package capacity checks that the data of a bulk write fits a namespace, before the first write. A node
// that reaches a limit would reject the writes of all its namespaces.
package capacity

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/api/condition"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// MaxAge is how old the nodes' figures may be.
	MaxAge = time.Second
	// usablePercent of what is available may be taken. The rest is for other clients.
	usablePercent = 90
)

// Namespace is a namespace, and the nodes that store it.
type Namespace struct {
	conclave.NamespaceInfo
	nodes []conclave.MemberView
}

// Of returns the namespace of a client.
func Of(ctx context.Context, client *conclave.Client) (n Namespace, _ error) {
	namespaces, err := client.NamespacesWithUsage(ctx)
	if err != nil {
		return n, err
	}
	placement, err := client.Placement(ctx)
	if err != nil {
		return n, err
	}
	view, err := client.ClusterView(ctx)
	if err != nil {
		return n, err
	}
	name, _, _ := strings.Cut(client.Namespace(), "@")
	for _, ns := range namespaces {
		if ns.Name == name {
			n.NamespaceInfo = ns
		}
	}
	n.nodes = view.Members
	for _, shard := range placement.Shards {
		if shard.Shard == n.Shard && len(shard.Replicas) > 0 {
			n.nodes = slices.DeleteFunc(n.nodes, func(m conclave.MemberView) bool {
				return !slices.ContainsFunc(shard.Replicas, func(r conclave.PlacedReplica) bool { return r.Node == m.Name })
			})
		}
	}
	return n, nil
}

// On reports whether a node stores the namespace.
func (n Namespace) On(node string) bool {
	return slices.ContainsFunc(n.nodes, func(m conclave.MemberView) bool { return m.Name == node })
}

// Need is the estimated size of new data.
type Need struct {
	// What is the plural subject of an error, such as "the jobs".
	What string
	Disk int64
	// Memory returns the growth of a node's in-memory state, and what to do if that is too much.
	Memory func(node string) (bytes int64, remedy string)
}

// Fit returns an error unless data fits the namespace's quota, and each of its nodes.
func (n Namespace) Fit(need Need) error {
	check := func(bytes int64, available *int64, of, remedy string) error {
		if available == nil || bytes <= *available/100*usablePercent {
			return nil
		}
		return fmt.Errorf("%s need about %s of %s, and may use %d%% of the %s that are left; %s",
			need.What, output.FormatSize(bytes), of, usablePercent, output.FormatSize(*available), remedy)
	}
	if n.MaxBytes > 0 {
		if err := check(need.Disk, new(max(0, n.MaxBytes-n.UsedBytes)), "the size quota of namespace "+n.Name, "raise it with --max-size"); err != nil {
			return err
		}
	}
	for _, m := range n.nodes {
		if m.IsLearner || condition.Condition(m.Condition).Aside() { // its limits reject no write
			continue
		}
		memory, remedy := need.Memory(m.Name)
		if err := check(memory, m.AvailableMemory, "memory on node "+m.Name, remedy); err != nil {
			return err
		}
		if err := check(need.Disk, m.AvailableDisk, "disk space on node "+m.Name, "free space, or raise its --quota-backend-bytes"); err != nil {
			return err
		}
	}
	return nil
}
