package partition

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

func defineCount(cmd *cobra.Command, of *int) {
	cmd.Flags().IntVar(of, "of", 0, "total number of partitions (required)")
}

func checkCount(of int) error {
	if of < 1 || of > 4096 {
		return cli.UsageErrorf("--of %d: must be the number of partitions, 1 to 4096", of)
	}
	return nil
}

func newLocateCommand(a *cli.App) *cobra.Command {
	var of int
	cmd := &cobra.Command{
		Use: "locate KEY --of N", Short: "Print the partition of a key", Args: cli.Args("KEY"),
		Long: "Print the partition of a key, as every client computes it. This needs no cluster.",
		RunE: func(_ *cobra.Command, args []string) error {
			if err := checkCount(of); err != nil {
				return err
			}
			number := new(conclave.Client).Partitions("", of).PartitionOf(args[0])
			return a.PrintOne(map[string]any{"key": args[0], "partition": number}, fmt.Sprint(number), []string{"KEY", "PARTITION"}, args[0], fmt.Sprint(number))
		},
	}
	defineCount(cmd, &of)
	return cmd
}

func newObserveCommand(a *cli.App) *cobra.Command {
	var of, count int
	cmd := &cobra.Command{
		Use: "observe NAME --of N", Short: "Watch the owners of a group's partitions", Args: cli.Args("NAME"), ValidArgsFunction: a.Complete(groups.Names),
		Long: `Print the owner of every partition and then each change, until interrupted. Each line has
the partition, and its token and the member's --value, or "nobody" if it has no owner.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.Format() == output.Table {
				return cli.UsageErrorf("--write-out table: this command supports only simple and json")
			}
			if err := checkCount(of); err != nil {
				return err
			}
			return observe(cmd.Context(), a, args[0], of, count)
		},
	}
	defineCount(cmd, &of)
	cmd.Flags().IntVar(&count, "count", 0, "exit after this many lines; 0 for no limit")
	return cmd
}

func observe(ctx context.Context, a *cli.App, name string, of, count int) error {
	c, err := a.DialProbed(ctx, fmt.Sprintf("observe group %q", name), func(ctx context.Context, c *conclave.Client) error {
		_, err := c.Group(name).Info(ctx)
		return err
	})
	if err != nil {
		return err
	}
	seen := 0
	for change, err := range c.Partitions(name, of).Observe(ctx) {
		switch owner := change.Owner; {
		case err != nil && ctx.Err() != nil:
			return cli.StreamInterrupted(count)
		case err != nil:
			return err
		case a.Format() == output.JSON:
			err = output.WriteJSON(a.Stdout(), map[string]any{"name": name, "partition": change.Partition, "owner": ownerView(owner)})
		case owner == nil:
			_, err = fmt.Fprintln(a.Stdout(), change.Partition, "nobody")
		default:
			_, err = fmt.Fprintln(a.Stdout(), change.Partition, owner.Token, owner.Value)
		}
		if seen++; err != nil || seen == count {
			return err
		}
	}
	return nil
}

func ownerView(owner *conclave.PartitionOwner) map[string]any {
	if owner == nil {
		return nil
	}
	return map[string]any{"token": owner.Token, "value": owner.Value, "lease_id": owner.Lease, "card": output.NewCard(&owner.Card)}
}
