package cli

import (
	"context"
	"io"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Resource describes how to list and print one type of named resource. T is the SDK's type and V
// its JSON form.
type Resource[T, V any] struct {
	List   func(c *conclave.Client, ctx context.Context, prefix string) iter.Seq2[T, error]
	Name   func(T) string
	View   func(T) V
	Header []string
	Row    func(T) []string
	// Rows and Plain override the table and the simple format when one resource is shown. Both may
	// be nil.
	Rows  func(T) [][]string
	Plain func(io.Writer, T)
}

// Names lists the names that have a prefix, for shell completion.
func (k *Resource[T, V]) Names(ctx context.Context, c *conclave.Client, prefix string) iter.Seq2[string, error] {
	return Names(k.List(c, ctx, prefix), k.Name)
}

// ListCommand returns the command "list [PREFIX]".
func (k *Resource[T, V]) ListCommand(a *App, short string) *cobra.Command {
	return &cobra.Command{
		Use: "list [PREFIX]", Short: short, Args: Args("[PREFIX]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				views, rows := []V{}, [][]string{}
				for item, err := range k.List(c, ctx, OptionalArg(args)) {
					if err != nil {
						return err
					}
					views, rows = append(views, k.View(item)), append(rows, k.Row(item))
				}
				return a.Print(output.Result{Data: views, Header: k.Header, Rows: rows})
			})
		},
	}
}

// ShowCommand returns a command that prints one resource. use is the verb and the argument's name,
// such as "show NAME".
func (k *Resource[T, V]) ShowCommand(a *App, use, short string, get func(c *conclave.Client, ctx context.Context, name string) (T, error)) *cobra.Command {
	_, name, _ := strings.Cut(use, " ")
	return &cobra.Command{
		Use: use, Short: short, Args: Args(name), ValidArgsFunction: a.Complete(k.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				item, err := get(c, ctx, args[0])
				if err != nil {
					return err
				}
				return a.Print(k.Result(item))
			})
		},
	}
}

// Result returns the output for one resource.
func (k *Resource[T, V]) Result(item T) output.Result {
	one := output.Result{Data: k.View(item), Header: k.Header, Rows: [][]string{k.Row(item)}}
	if k.Rows != nil {
		one.Rows = k.Rows(item)
	}
	if k.Plain != nil {
		one.Plain = func(w io.Writer) { k.Plain(w, item) }
	}
	return one
}

// ActionCommand returns the command "verb NAME", which applies change to the named resource and
// prints OK.
func (a *App) ActionCommand(verb, short string, list NameLister, change func(c *conclave.Client, ctx context.Context, name string) error) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME", Short: short, Args: Args("NAME"), ValidArgsFunction: a.Complete(list),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := change(c, ctx, args[0]); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0]}, "OK", []string{"NAME"}, args[0])
			})
		},
	}
}
