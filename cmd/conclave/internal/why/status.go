package why

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/api/condition"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newStatusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, and what needs attention",
		Long: `Show the members and their versions, whether an upgrade can be rolled back, the age of the
last backup, the number of resources, and what needs attention: dead jobs, queues without
workers, stuck locks, wait-for cycles, elections without a leader, services without a
serving instance, schedules that failed or missed a run, outboxes whose relay has stopped,
is behind or has rejected rows, and quotas. Warnings about the cluster
cover unreachable and drained members, mixed versions, expiring certificates, blocked
repairs, and failures of a node or zone that it would not withstand.

Without --namespace or CONCLAVE_NAMESPACE, this covers all namespaces that you may read,
as far as --timeout permits, and lists what it has not examined. In JSON, they are under
all_namespaces, and the counts and findings at the top level are those of default.

Findings do not change the exit code. If a node sees no quorum or has stepped aside, the
other endpoints are asked. If none serves, or a shard has no quorum, this omits the
unavailable namespaces, and exits with code 3. A login with --user needs a quorum.`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.Inspect()
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				view, err := c.ClusterView(ctx)
				if err != nil {
					return err
				}
				if !serves(view) && len(a.Endpoints()) > 1 {
					c, view = askEach(ctx, a, c, view)
				}
				s := newStatus(view, a.NamespaceName())
				upgrade, err := c.Upgrade(ctx)
				if err != nil {
					return err
				}
				s.Upgrade = output.NewUpgrade(upgrade)
				if a.Namespace() == "" && !isAside(view) && (view.HasQuorum || slices.ContainsFunc(s.Members, func(m member) bool { return m.IsLeader })) {
					s.All = examineAll(ctx, a, c) // this needs only the system shard
				}
				// If the namespace is unavailable, the cluster's status may say why.
				failed := cli.Exit(cli.ExitUnavailable, "the cluster has no quorum; start the unreachable members")
				if isAside(view) {
					failed = cli.Exit(cli.ExitUnavailable, view.Node+" has stepped aside; add the other nodes to --endpoints")
				} else if view.HasQuorum {
					var overview *conclave.Overview
					if overview, failed = c.Overview(ctx); failed == nil {
						s.add(s.Namespace, a.CommandPrefix(), overview)
					} else if len(s.rows()) == 0 {
						return failed
					}
					if len(view.ShardsWithoutQuorum) > 0 {
						failed = cli.Exit(cli.ExitUnavailable, s.lostShards()+"; see `conclave shard list`")
					}
				}
				rows := append(s.rows(), []string{"note", "last backup: " + s.backup(), ""})
				return cmp.Or(a.Print(output.Result{Data: s, Header: []string{"LEVEL", "FINDING", "DETAIL"}, Rows: rows, Plain: s.print}), failed)
			})
		},
	}
}

type status struct {
	Node              string          `json:"node"`
	HasQuorum         bool            `json:"has_quorum"`
	LostShards        []uint64        `json:"shards_without_quorum,omitempty"`
	ToleratedFailures int             `json:"tolerated_failures"`
	Problems          []string        `json:"problems"`
	Warnings          []string        `json:"warnings"`
	Members           []member        `json:"members"`
	Upgrade           *output.Upgrade `json:"upgrade,omitempty"`
	LastBackup        time.Time       `json:"last_backup,omitzero"`
	LastBackupKnown   bool            `json:"last_backup_known"`
	Namespace         string          `json:"namespace"`
	summary
	All *summary `json:"all_namespaces,omitempty"`

	now time.Time
}

type member struct {
	Name      string          `json:"name"`
	Status    string          `json:"status"`
	Version   string          `json:"version,omitempty"`
	IsLeader  bool            `json:"is_leader"`
	Lag       uint64          `json:"lag"`
	Uptime    output.Duration `json:"uptime,omitempty"`
	FreeBytes *int64          `json:"free_bytes,omitempty"`

	Condition  condition.Condition `json:"condition,omitempty"`
	IsLearner  bool                `json:"is_learner,omitempty"`
	LearnerLag output.Duration     `json:"learner_lag,omitempty"`
}

type finding struct {
	Namespace string    `json:"namespace"`
	Level     string    `json:"level"`
	Kind      string    `json:"kind"`
	Resource  string    `json:"resource"`
	Name      string    `json:"name"`
	Summary   string    `json:"summary"`
	Detail    string    `json:"detail,omitempty"`
	Since     time.Time `json:"since,omitzero"`
}

func newStatus(view *conclave.ClusterView, namespace string) *status {
	s := &status{
		Node: view.Node, HasQuorum: view.HasQuorum, ToleratedFailures: view.ToleratedFailures, Problems: append([]string{}, view.Problems...),
		Warnings: append([]string{}, view.Warnings...), LastBackup: view.LastBackup, LastBackupKnown: view.LastBackupKnown,
		LostShards: view.ShardsWithoutQuorum, Namespace: namespace, summary: newSummary(), now: view.Now,
	}
	for _, m := range view.Members {
		s.Members = append(s.Members, member{
			Name: m.Name, Status: m.Status, Version: m.Version, Condition: condition.Condition(m.Condition),
			IsLeader: m.IsLeader, Lag: m.Lag, Uptime: output.Duration(m.Uptime.Round(time.Second)), FreeBytes: m.FreeBytes,
			IsLearner: m.IsLearner, LearnerLag: output.Duration(m.LearnerLag),
		})
	}
	return s
}

// shown returns the summary that people see.
func (s *status) shown() *summary { return cmp.Or(s.All, &s.summary) }

func (s *status) backup() string {
	switch {
	case !s.LastBackup.IsZero():
		return output.FormatDuration(max(0, s.now.Sub(s.LastBackup)).Truncate(time.Second)) + " ago"
	case s.LastBackupKnown:
		return "none of the whole cluster"
	}
	return "unknown, because not all members report it"
}

func (s *status) rows() (rows [][]string) {
	for _, problem := range s.Problems {
		rows = append(rows, []string{"critical", problem, ""})
	}
	for _, warning := range s.Warnings {
		rows = append(rows, []string{"warning", warning, ""})
	}
	for _, f := range s.shown().Findings {
		rows = append(rows, []string{f.Level, s.describe(f), f.Detail})
	}
	for _, note := range s.shown().notes() {
		rows = append(rows, []string{"note", note, ""})
	}
	return rows
}

func (s *status) lostShards() string {
	if len(s.LostShards) == 1 {
		return fmt.Sprintf("no quorum in shard %d", s.LostShards[0])
	}
	return fmt.Sprintf("no quorum in %d shards", len(s.LostShards))
}

func (s *status) print(w io.Writer) {
	switch {
	case !s.HasQuorum:
		fmt.Fprintf(w, "cluster: no quorum, as seen by %s\n", s.Node)
	case len(s.LostShards) > 0:
		fmt.Fprintf(w, "cluster: %s, as seen by %s; the others serve\n", s.lostShards(), s.Node)
	default:
		fmt.Fprintf(w, "cluster: has a quorum, and tolerates %s\n", output.Count(int64(s.ToleratedFailures), "failure"))
	}
	for _, m := range s.Members {
		fmt.Fprintf(w, "  %s: %s\n", m.Name, m.describe())
	}
	for _, problem := range s.Problems {
		fmt.Fprintf(w, "  problem: %s\n", problem)
	}
	for _, warning := range s.Warnings {
		fmt.Fprintf(w, "  warning: %s\n", output.Printable(warning))
	}
	if s.Upgrade != nil {
		fmt.Fprintf(w, "upgrade: %s\n", s.Upgrade.Summary())
		if next := s.Upgrade.Next(); next != "" {
			fmt.Fprintf(w, "  %s\n", next)
		}
	}
	fmt.Fprintf(w, "last backup: %s\n", s.backup())
	if len(s.shown().Examined) > 0 {
		s.printSummary(w, s.shown())
	}
	for _, note := range s.shown().notes() {
		fmt.Fprintln(w, note)
	}
}

func (s *status) printSummary(w io.Writer, of *summary) {
	empty := "no locks, queues, services or sessions"
	if len(of.Unexamined) > 0 {
		empty = "no resources found"
	}
	fmt.Fprintf(w, "%s: %s\n", namespaces(of.Examined), cmp.Or(strings.Join(of.counts(), ", "), empty))
	if len(s.rows()) == 0 && s.HasQuorum && len(s.LostShards) == 0 {
		fmt.Fprintln(w, "  nothing needs attention")
	}
	for _, f := range of.Findings {
		if fmt.Fprintf(w, "  %s: %s\n", f.Level, s.describe(f)); f.Detail != "" {
			fmt.Fprintf(w, "    %s\n", f.Detail)
		}
	}
	if more := of.TotalFindings - int64(len(of.Findings)); more > 0 {
		fmt.Fprintf(w, "  and %s\n", output.Count(more, "more finding"))
	}
}

func (s *status) describe(f finding) string {
	if s.All == nil {
		return f.Summary
	}
	return "namespace " + f.Namespace + ": " + f.Summary
}

// inSyncLag is the lag that a busy member shows because the members are not asked at the same instant.
const inSyncLag = 100

func (m member) describe() string {
	if m.Status != "started" {
		return m.Status
	}
	parts := []string{"in sync"}
	switch {
	case m.IsLearner && m.LearnerLag == 0:
		parts[0] = "learner, lag unknown"
	case m.IsLearner:
		parts[0] = fmt.Sprintf("learner, at most %.0f s behind", math.Ceil(time.Duration(m.LearnerLag).Seconds()))
	case m.Condition.Aside():
		parts[0] = "stepped aside"
	case m.Condition == condition.Unconfirmed:
		parts[0] = "not known to be current"
	case m.IsLeader:
		parts[0] = "leader"
	case m.Lag > inSyncLag:
		parts[0] = fmt.Sprintf("%d entries behind", m.Lag)
	}
	if m.Condition != condition.Well && m.Condition != condition.Unconfirmed {
		parts = append(parts, output.Printable(strings.ReplaceAll(string(m.Condition), "_", " ")))
	}
	if m.Uptime > 0 {
		parts = append(parts, "up "+output.FormatDuration(time.Duration(m.Uptime)))
	}
	if m.FreeBytes != nil {
		parts = append(parts, output.FormatSize(*m.FreeBytes)+" free")
	}
	if m.Version != "" {
		parts = append(parts, "version "+output.Printable(m.Version))
	}
	return strings.Join(parts, ", ")
}
