package registry

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newServiceWatchCommand(a *cli.App) *cobra.Command {
	var count int
	cmd := &cobra.Command{
		Use:   "watch [SERVICE]",
		Short: "Watch the instances of a service",
		Long: `Print the instances of a service, or of all services, and then every change until
interrupted. UP marks an instance that was added or changed. DOWN marks one that was
removed, with the cause. With -w json, each line has the changes and all instances.`,
		Args:              cli.Args("[SERVICE]"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.Format() == output.Table {
				return cli.UsageErrorf("--write-out table: this command supports only simple and json")
			}
			return watchService(cmd.Context(), a, cli.OptionalArg(args), count)
		},
	}
	cmd.Flags().IntVar(&count, "count", 0, "exit after this many updates; 0 for no limit")
	return cmd
}

func watchService(ctx context.Context, a *cli.App, service string, count int) error {
	c, err := a.DialProbed(ctx, "watch services", func(ctx context.Context, c *conclave.Client) error {
		for _, err := range c.Services(ctx, service) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	seen := 0
	var known []conclave.Instance
	for update, err := range c.WatchInstances(ctx, service) {
		switch {
		case err != nil && ctx.Err() != nil:
			return cli.StreamInterrupted(count)
		case err != nil:
			return err
		case seen > 0 && update.Snapshot && slices.EqualFunc(known, update.Instances, isUnchanged):
			continue // an idle stream was opened again
		}
		if err := printInstances(a, known, update); err != nil {
			return err
		}
		known = update.Instances
		if seen++; seen == count {
			return nil
		}
	}
	return nil
}

// isUnchanged compares two states. A recreated cluster repeats revisions, but not leases.
func isUnchanged(a, b conclave.Instance) bool {
	return a.Service == b.Service && a.ID == b.ID && a.Modified == b.Modified && a.Lease == b.Lease
}

// vanished returns the removals that a snapshot implies: those during a reconnect.
func vanished(known []conclave.Instance, update conclave.InstancesUpdate) (removals []conclave.InstanceChange) {
	if !update.Snapshot {
		return nil
	}
	current := make(map[[2]string]bool, len(update.Instances))
	for _, i := range update.Instances {
		current[[2]string{i.Service, i.ID}] = true
	}
	for _, i := range known {
		if !current[[2]string{i.Service, i.ID}] {
			removals = append(removals, conclave.InstanceChange{Instance: i, Removed: true, Cause: "removed while the watch was interrupted"})
		}
	}
	return removals
}

func printInstances(a *cli.App, known []conclave.Instance, update conclave.InstancesUpdate) error {
	if a.Format() == output.JSON {
		return output.WriteJSON(a.Stdout(), updateView(update))
	}
	for _, change := range append(vanished(known, update), update.Changes...) {
		var err error
		if change.Removed {
			_, err = fmt.Fprintf(a.Stdout(), "DOWN %s/%s %s\n", change.Instance.Service, change.Instance.ID, change.Cause)
		} else {
			i := change.Instance
			_, err = fmt.Fprintf(a.Stdout(), "UP %s/%s %s %s\n", i.Service, i.ID, i.Address, i.Status)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type updateJSON struct {
	Revision  conclave.Revision `json:"revision"`
	Snapshot  bool              `json:"snapshot"`
	Changes   []changeJSON      `json:"changes"`
	Instances []instanceJSON    `json:"instances"`
}

type changeJSON struct {
	Instance instanceJSON `json:"instance"`
	Removed  bool         `json:"removed"`
	Cause    string       `json:"cause,omitempty"`
}

func updateView(u conclave.InstancesUpdate) updateJSON {
	view := updateJSON{Revision: u.Revision, Snapshot: u.Snapshot, Changes: []changeJSON{}, Instances: []instanceJSON{}}
	for _, c := range u.Changes {
		view.Changes = append(view.Changes, changeJSON{instanceView(c.Instance), c.Removed, c.Cause})
	}
	for _, i := range u.Instances {
		view.Instances = append(view.Instances, instanceView(i))
	}
	return view
}

type serviceJSON struct {
	Service   string `json:"service"`
	Instances int64  `json:"instances"`
	Serving   int64  `json:"serving"`
}

type instanceJSON struct {
	Service    string            `json:"service"`
	ID         string            `json:"id"`
	Address    string            `json:"address"`
	Status     string            `json:"status"`
	Weight     int               `json:"weight"`
	Zone       string            `json:"zone,omitempty"`
	Metadata   map[string]string `json:"metadata,omitempty"`
	Lease      conclave.LeaseID  `json:"lease_id"`
	Owner      *output.Card      `json:"owner,omitempty"`
	Created    conclave.Revision `json:"create_revision"`
	Modified   conclave.Revision `json:"mod_revision"`
	CheckError string            `json:"check_error,omitempty"`
}

func instanceView(i conclave.Instance) instanceJSON {
	return instanceJSON{
		i.Service, i.ID, i.Address, i.Status.String(), i.Weight, i.Zone, i.Metadata,
		i.Lease, output.NewCard(&i.Card), i.Created, i.Modified, i.CheckError,
	}
}

var instanceHead = []string{"SERVICE", "INSTANCE", "ADDRESS", "STATUS", "WEIGHT", "ZONE", "METADATA"}

func instanceRow(i conclave.Instance) []string {
	var metadata []string
	for name, value := range output.Sorted(i.Metadata) {
		metadata = append(metadata, name+"="+value)
	}
	return []string{i.Service, i.ID, i.Address, i.Status.String(), fmt.Sprint(i.Weight), i.Zone, strings.Join(metadata, " ")}
}
