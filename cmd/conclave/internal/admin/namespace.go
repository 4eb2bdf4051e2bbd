package admin

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const namespaceHelp = `Create, list and delete namespaces.

Each namespace has its own keys, locks, queues and revisions. Other commands select one
with --namespace. The namespace "default" always exists.`

const namespaceExample = `  conclave namespace create billing
  conclave put -n billing currency EUR
  conclave namespace delete billing`

func newNamespaceCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("namespace", "Create, list and delete namespaces", namespaceHelp,
		newNamespaceCreateCommand(a), newNamespaceListCommand(a), newNamespaceDeleteCommand(a))
	group.Example = namespaceExample
	return group
}

type namespaceJSON struct {
	Name    string    `json:"name"`
	ID      uint32    `json:"id"`
	Shard   uint64    `json:"shard_id"`
	State   string    `json:"state"`
	Created time.Time `json:"created"`
}

var namespaceHead = []string{"NAME", "ID", "SHARD", "STATE", "CREATED"}

func namespaceRow(n conclave.NamespaceInfo) []string {
	return []string{n.Name, fmt.Sprint(n.ID), fmt.Sprint(n.Shard), n.State, output.FormatTime(n.Created)}
}

func newNamespaceCreateCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "create NAME",
		Short: "Create a namespace",
		Args:  cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				n, err := c.CreateNamespace(ctx, args[0])
				if err != nil {
					return err
				}
				return a.PrintOne(namespaceJSON(n), fmt.Sprintf("namespace %s created", n.Name), namespaceHead, namespaceRow(n)...)
			})
		},
	}
}

func newNamespaceListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all namespaces",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				all, err := c.Namespaces(ctx)
				if err != nil {
					return err
				}
				views, rows := []namespaceJSON{}, [][]string{}
				for _, n := range all {
					views = append(views, namespaceJSON(n))
					rows = append(rows, namespaceRow(n))
				}
				return a.Print(output.Result{Data: views, Header: namespaceHead, Rows: rows})
			})
		},
	}
}

func newNamespaceDeleteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a namespace and everything in it",
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(namespaceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.DeleteNamespace(ctx, args[0]); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0]}, fmt.Sprintf("namespace %s deleted", args[0]), []string{"NAME"}, args[0])
			})
		},
	}
}

// namespaceNames lists namespace names for shell completion.
func namespaceNames(ctx context.Context, c *conclave.Client, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		all, err := c.Namespaces(ctx)
		if err != nil {
			yield("", err)
			return
		}
		for _, n := range all {
			if strings.HasPrefix(n.Name, prefix) && !yield(n.Name, nil) {
				return
			}
		}
	}
}
