package registry

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const serviceUpdateExample = `  conclave service update web 10.0.0.7:80 --status serving     # after a drain
  conclave service update web 10.0.0.7:80 --weight 5 --meta version=1.3 --meta canary=`

type updateFlags struct {
	status   string
	weight   int
	metadata []string
}

func newServiceUpdateCommand(a *cli.App) *cobra.Command {
	var flags updateFlags
	cmd := &cobra.Command{
		Use:   "update SERVICE INSTANCE",
		Short: "Change the status, weight or metadata of an instance",
		Long: `Change the status, weight or metadata of any instance. Fields without a flag are not
changed.`,
		Example:           serviceUpdateExample,
		Args:              cli.Args("SERVICE", "INSTANCE"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			options, err := flags.options(cmd)
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				i, err := c.UpdateInstance(ctx, args[0], args[1], options...)
				if err != nil {
					return err
				}
				text := fmt.Sprintf("%s/%s is %s, weight %d", i.Service, i.ID, i.Status, i.Weight)
				return a.PrintOne(instanceView(i), text, instanceHead, instanceRow(i)...)
			})
		},
	}
	set := cmd.Flags()
	set.StringVar(&flags.status, "status", "", statusNames)
	set.IntVar(&flags.weight, "weight", 1, "relative share of the traffic; 0 for none")
	set.StringArrayVar(&flags.metadata, "meta", nil, "NAME=VALUE to set, NAME= to remove")
	cli.CompleteFlag(cmd, "status", strings.Split(statusNames, ", ")...)
	return cmd
}

func (f *updateFlags) options(cmd *cobra.Command) ([]conclave.UpdateOption, error) {
	var options []conclave.UpdateOption
	if cmd.Flags().Changed("status") {
		status, err := conclave.ParseInstanceStatus(f.status)
		if err != nil {
			return nil, cli.UsageErrorf("--status: %w", err)
		}
		options = append(options, conclave.SetStatus(status))
	}
	if cmd.Flags().Changed("weight") {
		if f.weight < 0 {
			return nil, cli.UsageErrorf("--weight %d: must be 0 or more", f.weight)
		}
		options = append(options, conclave.SetWeight(f.weight))
	}
	metadata, err := cli.ParsePairs("--meta", f.metadata)
	if err != nil {
		return nil, err
	}
	if len(metadata) > 0 {
		options = append(options, conclave.SetMetadata(metadata))
	}
	if len(options) == 0 {
		return nil, cli.UsageErrorf("%s: nothing to change: set --status, --weight or --meta", cli.CommandName(cmd))
	}
	return options, nil
}
