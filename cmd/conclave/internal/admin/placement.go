package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const placementHelp = `By default, every node has a replica of every shard. With placement, each data shard has
a fixed number of replicas, so more nodes add capacity. The cluster spreads the replicas
over zones, balances them, and replaces those of failed nodes.`

func newPlacementCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("placement", "Place shards on a subset of the nodes", placementHelp, newPlacementSetCommand(a), newPlacementShowCommand(a))
	group.Example = "  conclave placement set --replicas 3 --dry-run\n  conclave placement show"
	return group
}

func newPlacementSetCommand(a *cli.App) *cobra.Command {
	var change conclave.PlacementChange
	var balance bool
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Enable placement or change its policy",
		Long: `Enable placement or change its policy, and print how many node failures the cluster
tolerates before and after. Settings that are not given keep their values. Placement
cannot be disabled.`,
		Example: "  conclave placement set --replicas 3\n  conclave placement set --repair-after 10m --balance=false",
		Args:    cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			given := cmd.Flags().Changed
			switch {
			case !given("replicas") && !given("repair-after") && !given("balance"):
				return cli.UsageErrorf("nothing to set: use --replicas, --repair-after or --balance")
			case given("replicas") && change.Replicas == 0:
				return cli.UsageErrorf("--replicas 0: must be 3, 5 or 7, because placement cannot be disabled")
			case given("repair-after") && change.RepairAfter == 0:
				return cli.UsageErrorf("--repair-after 0s: must be 5s to 24h")
			case given("balance"):
				change.Balance = &balance
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				effect, err := c.SetPlacement(ctx, change)
				if err != nil {
					return err
				}
				return printEffect(a, effect, change.DryRun)
			})
		},
	}
	set := cmd.Flags()
	set.Int32Var(&change.Replicas, "replicas", 0, "replicas per data shard: 3, 5 or 7; required the first time")
	set.DurationVar(&change.RepairAfter, "repair-after", 0, "replace the replicas of a node that is unreachable for this long, 5s to 24h (initially 5m)")
	set.BoolVar(&balance, "balance", false, "even out the numbers of replicas and leaders (initially true)")
	set.BoolVar(&change.DryRun, "dry-run", false, "print the effect and change nothing")
	return cmd
}

func printEffect(a *cli.App, effect conclave.PlacementEffect, dryRun bool) error {
	for _, warning := range effect.Warnings {
		a.Warnf("%s", warning)
	}
	outcome := "placement set"
	if dryRun {
		outcome = "dry run, nothing changed"
	}
	before, after := effect.ToleratedBefore, effect.ToleratedAfter
	return a.PrintOne(
		map[string]any{"tolerated_before": before, "tolerated_after": after, "dry_run": dryRun, "warnings": append([]string{}, effect.Warnings...)},
		fmt.Sprintf("%s; node failures tolerated: %d before, %d after", outcome, before, after),
		[]string{"TOLERATED BEFORE", "TOLERATED AFTER"}, fmt.Sprint(before), fmt.Sprint(after))
}

func newPlacementShowCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the placement policy",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := placementWithWarnings(cmd.Context(), a)
			if err != nil {
				return err
			}
			text := fmt.Sprintf("%d replicas per shard, repair after %s, balance %t", p.Replicas, p.RepairAfter, p.Balance)
			if p.Replicas == 0 {
				text = "every node has every shard"
			}
			return a.PrintOne(map[string]any{"replicas": p.Replicas, "repair_after": p.RepairAfter.String(), "balance": p.Balance}, text,
				[]string{"REPLICAS", "REPAIR AFTER", "BALANCE"}, fmt.Sprint(p.Replicas), p.RepairAfter.String(), fmt.Sprint(p.Balance))
		},
	}
}

func getPlacement(ctx context.Context, a *cli.App) (p *conclave.Placement, err error) {
	err = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		p, err = c.Placement(ctx)
		return err
	})
	return p, err
}

// placementWithWarnings is getPlacement, and prints the warnings.
func placementWithWarnings(ctx context.Context, a *cli.App) (*conclave.Placement, error) {
	p, err := getPlacement(ctx, a)
	if err != nil {
		return nil, err
	}
	for _, warning := range p.Warnings {
		a.Warnf("%s", warning)
	}
	return p, nil
}
