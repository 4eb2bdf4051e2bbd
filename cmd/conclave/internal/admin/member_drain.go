package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// pollEvery is how often a command that waits for replicas to move checks them.
const pollEvery = 250 * time.Millisecond

func newMemberDrainCommand(a *cli.App) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use:   "drain NAME",
		Short: "Move all data replicas off a member",
		Long: `Move all data replicas off a member, and wait until it has none. This requires placement.
The member still serves clients and votes in the system shard. The drain continues if
the command is interrupted.`,
		Example: "  conclave member drain n2\n  conclave member drain n2 --undo",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			if undo {
				return changeMember(a, cmd, name, "accepts replicas", (*conclave.Client).UndrainMember)
			}
			err := a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				warnOfZones(ctx, a, c, name)
				return c.DrainMember(ctx, name)
			})
			if err == nil {
				err = awaitDrain(cmd.Context(), a, name)
			}
			if err != nil {
				return err
			}
			return printMember(a, name, "drained")
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the member have replicas again")
	return cmd
}

// warnOfZones warns if shards lose their tolerance of a zone failure when their replicas leave a node.
func warnOfZones(ctx context.Context, a *cli.App, c *conclave.Client, name string) {
	p, err := c.Placement(ctx)
	if err != nil {
		return // the change itself reports what is wrong
	}
	for _, n := range p.Nodes {
		if n.Name == name && n.ZoneCriticalShards > 0 {
			a.Warnf("without %s, %s will not survive the loss of a zone; add a node in zone %q to restore that",
				name, output.Count(int64(n.ZoneCriticalShards), "shard"), n.Zone)
		}
	}
}

// awaitDrain waits until a node has no data replica, and prints the warnings about the result.
func awaitDrain(ctx context.Context, a *cli.App, name string) error {
	show := a.NewProgress()
	defer show.End()
	began := false // The contacted node may not have applied the drain yet.
	return poll(ctx, func() (bool, error) {
		p, err := getPlacement(ctx, a)
		if err != nil {
			return false, err
		}
		draining := slices.ContainsFunc(p.Nodes, func(n conclave.PlacedNode) bool { return n.Name == name && n.Draining })
		left := shardsOn(p, name)
		switch {
		case len(left) == 0:
			show.End()
			for _, warning := range p.Warnings {
				a.Warnf("%s", warning)
			}
			return true, nil
		case began && !draining:
			return false, fmt.Errorf("the drain of %s was undone", name)
		}
		began = draining
		showRemaining(show, "draining "+name, left)
		return false, nil
	})
}

// removeMember removes a node. That can take longer than one request may, with placement, many shards or distant
// nodes, so the request is repeated while the cluster has a quorum.
func removeMember(ctx context.Context, a *cli.App, name string) error {
	show := a.NewProgress()
	defer show.End()
	repeated := false
	return poll(ctx, func() (bool, error) {
		err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
			if !repeated {
				warnOfZones(ctx, a, c, name)
			}
			return c.RemoveMember(ctx, name)
		})
		if err == nil || repeated && errors.Is(err, conclave.ErrMemberNotFound) {
			return true, nil
		}
		if !errors.Is(err, conclave.ErrOutcomeUnknown) {
			return false, err
		}
		p, failed := getPlacement(ctx, a)
		if failed != nil || !mostAreReachable(p.Nodes) {
			return false, err
		}
		repeated = true
		if p.Replicas > 0 {
			showRemaining(show, "removing "+name, shardsOn(p, name))
		} else {
			a.Notef("the removal of %s is still in progress", name)
		}
		return false, nil
	})
}

func mostAreReachable(nodes []conclave.PlacedNode) bool {
	reachable := 0
	for _, n := range nodes {
		if n.Reachable {
			reachable++
		}
	}
	return 2*reachable > len(nodes)
}

// poll repeats check until it is done or fails.
func poll(ctx context.Context, check func() (done bool, err error)) error {
	ticker := time.NewTicker(pollEvery)
	defer ticker.Stop()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// shardsOn returns the shards that have a replica on a node.
func shardsOn(p *conclave.Placement, node string) []conclave.PlacedShard {
	return slices.DeleteFunc(slices.Clone(p.Shards), func(s conclave.PlacedShard) bool {
		return !slices.ContainsFunc(s.Replicas, func(r conclave.PlacedReplica) bool { return r.Node == node })
	})
}

func showRemaining(show *output.Progress, stage string, left []conclave.PlacedShard) {
	show.Show(stage, true, func(time.Duration) string {
		text := fmt.Sprintf("%s: replicas left: %d", stage, len(left))
		if i := slices.IndexFunc(left, func(s conclave.PlacedShard) bool { return s.Blocked != "" }); i >= 0 {
			text += fmt.Sprintf("; shard %d is blocked: %s", left[i].Shard, left[i].Blocked)
		}
		return text
	})
}
