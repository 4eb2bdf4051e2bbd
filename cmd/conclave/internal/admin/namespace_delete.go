package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const namespaceDeleteHelp = `Delete a namespace and everything in it. Its sessions end at once, and only a backup can
bring it back.

In a terminal, the command asks first if the namespace has sessions or unfinished jobs, or
if it cannot check that. It never asks if its input or output is redirected. To prevent
the deletion altogether, use conclave namespace set --protect.`

func newNamespaceDeleteCommand(a *cli.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a namespace and everything in it",
		Long:              namespaceDeleteHelp,
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(namespaceNames),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			target := args[0]
			if !yes && a.Interactive() {
				if target, err = confirmDeletion(cmd.Context(), a, target); err != nil {
					return err
				}
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				name, err := namespaceName(ctx, c, target)
				if err != nil {
					return err
				}
				if err := c.DeleteNamespace(ctx, name); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": name}, fmt.Sprintf("namespace %s deleted", name), []string{"NAME"}, name)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// confirmDeletion asks if a namespace may be in use. It then returns the namespace's address, because
// the name can be reused while the question is open.
func confirmDeletion(ctx context.Context, a *cli.App, target string) (string, error) {
	var all []conclave.NamespaceInfo
	err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) (err error) {
		all, err = c.Namespaces(ctx)
		return err
	})
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(all, func(n conclave.NamespaceInfo) bool { return n.Name == target || n.Address() == target })
	if i < 0 || all[i].Protected || all[i].Name == "default" || all[i].State != "active" {
		return target, nil // the server rejects the deletion, or there is nothing to lose
	}
	use, err := namespaceUse(ctx, a, all[i].Address())
	if err != nil {
		message, _ := a.Explain(ctx, err)
		use = "may be in use (" + message + ")"
	}
	if use != "" {
		confirmed, err := a.Confirm(ctx, fmt.Sprintf("Namespace %s %s. Delete it and everything in it?", all[i].Name, use))
		if !confirmed {
			return "", cmp.Or(err, fmt.Errorf("namespace %s was not deleted", all[i].Name))
		}
	}
	return all[i].Address(), nil
}

// namespaceUse describes the sessions and unfinished jobs of a namespace, and is empty if it has none.
func namespaceUse(ctx context.Context, a *cli.App, address string) (string, error) {
	c, err := a.DialNamespace(ctx, address)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	overview, err := c.Overview(ctx)
	if err != nil {
		return "", err
	}
	var sessions, jobs int64
	for _, count := range overview.Counts {
		if count.Kind == "session" {
			sessions = count.Count
		}
	}
	for q, err := range c.Queues(ctx, "") {
		if err != nil {
			return "", err
		}
		jobs += q.Ready + q.Delayed + q.Claimed + q.Blocked + q.Dead
	}
	switch {
	case sessions+jobs > 0:
		return fmt.Sprintf("has %s and %s", output.Count(sessions, "session"), output.Count(jobs, "unfinished job")), nil
	case overview.Restricted:
		return "may have sessions or jobs that your role cannot see", nil
	}
	return "", nil
}
