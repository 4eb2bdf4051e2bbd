package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const endpointHelp = `Check the nodes in --endpoints or, with --cluster, all members of the cluster. The exit
code is 3 if a node is unreachable or unhealthy.`

const endpointExample = `  conclave endpoint status --cluster -w table
  conclave endpoint health
  conclave endpoint hash`

func newEndpointCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("endpoint", "Check the status and health of nodes", endpointHelp,
		newEndpointStatusCommand(a), newEndpointHealthCommand(a), newEndpointHashCommand(a))
	group.Example = endpointExample
	return group
}

func defineCluster(cmd *cobra.Command, cluster *bool) {
	cmd.Flags().BoolVar(cluster, "cluster", false, "check all members of the cluster instead of --endpoints")
}

// target is a node to query.
type target struct {
	name     string // set if the cluster listed it
	endpoint string // empty if it is not known
	unknown  string // why the endpoint is not known
}

// listTargets returns the endpoints, or the members' first client URLs.
func listTargets(ctx context.Context, a *cli.App, c *conclave.Client, cluster bool) ([]target, error) {
	var targets []target
	if !cluster {
		for _, endpoint := range c.Endpoints() {
			targets = append(targets, target{endpoint: endpoint})
		}
		return targets, nil
	}
	_, members, err := c.Members(ctx)
	for _, m := range members {
		t := target{name: m.Name}
		switch {
		case len(m.ClientURLs) > 0:
			t.endpoint = m.ClientURLs[0]
		case m.Status == "started":
			t.unknown = "it accepts only local clients"
		default:
			t.unknown = "it has not joined yet"
		}
		// A node may serve both schemes, and the certificates are for this one.
		scheme, _, _ := strings.Cut(c.Endpoints()[0], "://")
		if i := slices.IndexFunc(m.ClientURLs, func(url string) bool { return strings.HasPrefix(url, scheme+"://") }); i >= 0 {
			t.endpoint = m.ClientURLs[i]
		}
		targets = append(targets, t)
	}
	return targets, err
}

// eachTarget calls ask for all targets at once, and returns the responses in order.
func eachTarget[T any](targets []target, ask func(target) T) []T {
	answers := make([]T, len(targets))
	var asking sync.WaitGroup
	for i, t := range targets {
		asking.Go(func() { answers[i] = ask(t) })
	}
	asking.Wait()
	return answers
}

// nodesError returns the error of a command whose output shows the problems.
func nodesError(count, of int, what string) error {
	if count == 0 {
		return nil
	}
	return cli.Exit(cli.ExitUnavailable, fmt.Sprintf("%d of %d endpoints %s", count, of, what))
}

// statusJSON is a node's own view. If it did not respond, Problems has the reason.
type statusJSON struct {
	Endpoint     string            `json:"endpoint"`
	Name         string            `json:"name"`
	Version      string            `json:"version"`
	IsLeader     bool              `json:"is_leader"`
	Leader       string            `json:"leader"`
	Term         uint64            `json:"term"`
	AppliedIndex uint64            `json:"applied_index"`
	DBSizeBytes  int64             `json:"db_size_bytes"`
	Revision     conclave.Revision `json:"revision"`
	Uptime       output.Duration   `json:"uptime"`
	ClusterID    string            `json:"cluster_id,omitempty"`
	Shards       []shardJSON       `json:"shards"`
	Problems     []string          `json:"problems"`
	KeysSize     int64             `json:"keys_size_bytes"`
	HistorySize  int64             `json:"history_size_bytes"`

	unreachable bool
	overloaded  bool // it has reached its connection limit
	noQuorum    bool // it responded, but needs a quorum to authenticate the caller
	rejection   error
}

type shardJSON struct {
	Shard        uint64 `json:"shard_id"`
	Kind         string `json:"kind"`
	Leader       string `json:"leader"`
	IsLeader     bool   `json:"is_leader"`
	Term         uint64 `json:"term"`
	AppliedIndex uint64 `json:"applied_index"`
	Remote       bool   `json:"remote,omitempty"`
}

func newEndpointStatusCommand(a *cli.App) *cobra.Command {
	var cluster bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of each node",
		Long: `Show the version, size and Raft status of each node.

With --namespace, the leader, term, applied index and revision are those of that
namespace. Otherwise the revision is that of the default namespace, and the Raft status
is that of the system shard, which stores the members and namespaces.`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.Inspect()
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				targets, err := listTargets(ctx, a, c, cluster)
				if err != nil {
					return err
				}
				ask := c.Status
				if cmd.Flags().Changed("namespace") { // CONCLAVE_NAMESPACE does not apply here
					ask = c.NamespaceStatus
				}
				views := eachTarget(targets, func(t target) statusJSON { return status(ctx, t, ask) })
				var rows [][]string
				silent, crowded, leaderless := 0, 0, 0
				var refusal error
				for _, v := range views {
					rows = append(rows, statusRow(v))
					if v.unreachable && !v.noQuorum {
						silent++
					}
					if v.overloaded {
						crowded++
					}
					if v.leaderless() || v.noQuorum {
						leaderless++
					}
					if v.rejection != nil {
						refusal = v.rejection
					}
				}
				if err := a.Print(output.Result{Data: views, Header: statusHead, Rows: rows}); err != nil {
					return err
				}
				if refusal != nil {
					return refusal
				}
				if crowded > 0 && crowded == silent {
					return nodesError(crowded, len(views), "have too many connections; try again later")
				}
				if leaderless > 0 && silent == 0 {
					return nodesError(leaderless, len(views), "have no leader; start the other nodes to restore the quorum")
				}
				return nodesError(silent, len(views), "did not respond; check that the nodes are running and reachable")
			})
		},
	}
	defineCluster(cmd, &cluster)
	return cmd
}

func status(ctx context.Context, t target, ask func(context.Context, string) (*conclave.EndpointStatus, error)) statusJSON {
	view := statusJSON{Endpoint: t.endpoint, Name: t.name, Shards: []shardJSON{}, Problems: []string{}}
	if t.endpoint == "" {
		view.unreachable, view.Problems = true, []string{t.unknown}
		return view
	}
	s, err := ask(ctx, t.endpoint)
	if err != nil {
		view.unreachable, view.Problems = true, []string{cli.NetworkReason(err)}
		view.overloaded, view.noQuorum = errors.Is(err, conclave.ErrOverloaded), errors.Is(err, conclave.ErrNoQuorum)
		if errors.Is(err, conclave.ErrUnauthenticated) || errors.Is(err, conclave.ErrPermissionDenied) || errors.Is(err, conclave.ErrNamespaceNotFound) {
			view.rejection, view.Problems = err, []string{"refused"}
		}
		return view
	}
	for _, shard := range s.Shards {
		view.Shards = append(view.Shards, shardJSON(shard))
	}
	view.Name, view.Version, view.IsLeader, view.Leader = s.Name, s.Version, s.IsLeader, s.Leader
	view.Term, view.AppliedIndex, view.DBSizeBytes = s.Term, s.AppliedIndex, s.DBSizeBytes
	view.Revision, view.Uptime, view.ClusterID = s.Revision, output.Duration(s.Uptime), strconv.FormatUint(s.ClusterID, 10)
	view.Problems = append(view.Problems, s.Problems...)
	view.KeysSize, view.HistorySize = s.KeysSizeBytes, s.HistorySizeBytes
	return view
}

var statusHead = []string{"ENDPOINT", "NAME", "VERSION", "DB SIZE", "IS LEADER", "LEADER", "TERM", "APPLIED INDEX", "REVISION", "PROBLEMS"}

func statusRow(v statusJSON) []string {
	if v.unreachable {
		return []string{v.Endpoint, v.Name, "", "", "", "", "", "", "", strings.Join(v.Problems, "; ")}
	}
	return []string{
		v.Endpoint, v.Name, v.Version, size(v.DBSizeBytes), fmt.Sprint(v.IsLeader), v.Leader, fmt.Sprint(v.Term),
		fmt.Sprint(v.AppliedIndex), v.Revision.String(), v.problem(),
	}
}

// problem sums up the problems for a row.
func (v statusJSON) problem() string {
	if v.leaderless() {
		return "no shard has a leader, because there is no quorum"
	}
	return strings.Join(v.Problems, "; ")
}

// leaderless reports whether a node sees no quorum. One that is aside may know no leader, although there is one.
func (v statusJSON) leaderless() bool {
	aside := slices.ContainsFunc(v.Problems, func(problem string) bool { return strings.Contains(problem, "has stepped aside") })
	return !v.unreachable && !aside && !slices.ContainsFunc(v.Shards, func(s shardJSON) bool { return s.Leader != "" })
}

// size formats a number of bytes.
func size(bytes int64) string {
	const units = "kMGTPE"
	if bytes < 1000 {
		return fmt.Sprintf("%d B", bytes)
	}
	value, unit := float64(bytes)/1000, 0
	for value >= 1000 && unit < len(units)-1 {
		value, unit = value/1000, unit+1
	}
	return fmt.Sprintf("%.3g %cB", value, units[unit])
}

type healthJSON struct {
	Endpoint string          `json:"endpoint"`
	Name     string          `json:"name,omitempty"`
	Healthy  bool            `json:"healthy"`
	Took     output.Duration `json:"took"`
	Problem  string          `json:"problem,omitempty"`
}

func newEndpointHealthCommand(a *cli.App) *cobra.Command {
	var cluster bool
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether each node serves requests",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				targets, err := listTargets(ctx, a, c, cluster)
				if err != nil {
					return err
				}
				views := eachTarget(targets, func(t target) healthJSON { return health(ctx, a, c, t) })
				var rows [][]string
				ill := 0
				for _, v := range views {
					rows = append(rows, []string{v.Endpoint, fmt.Sprint(v.Healthy), output.FormatDuration(time.Duration(v.Took)), v.Problem})
					if !v.Healthy {
						ill++
					}
				}
				if err := a.Print(output.Result{Data: views, Header: []string{"ENDPOINT", "HEALTHY", "TOOK", "PROBLEM"}, Rows: rows}); err != nil {
					return err
				}
				return nodesError(ill, len(views), "are unhealthy; see conclave endpoint status")
			})
		},
	}
	defineCluster(cmd, &cluster)
	return cmd
}

func health(ctx context.Context, a *cli.App, c *conclave.Client, t target) healthJSON {
	if t.endpoint == "" {
		return healthJSON{Name: t.name, Problem: t.unknown}
	}
	began := time.Now()
	err := c.Health(ctx, t.endpoint)
	view := healthJSON{Endpoint: t.endpoint, Name: t.name, Healthy: err == nil, Took: output.Duration(time.Since(began))}
	if err != nil {
		view.Problem = cli.NetworkReason(err)
	}
	return view
}
