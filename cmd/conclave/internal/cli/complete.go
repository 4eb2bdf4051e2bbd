package cli

import (
	"context"
	"iter"
	"time"

	"github.com/spf13/cobra"

	conclave "github.com/conclavehq/conclave/sdk"
)

// completionTimeout limits how long a shell waits for names.
const completionTimeout = time.Second

// NameLister lists the existing names that have a prefix.
type NameLister func(ctx context.Context, c *conclave.Client, prefix string) iter.Seq2[string, error]

// Names maps a sequence of resources to their names.
func Names[T any](all iter.Seq2[T, error], name func(T) string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for item, err := range all {
			if err != nil {
				yield("", err)
				return
			}
			if !yield(name(item), nil) {
				return
			}
		}
	}
}

// Complete returns a function that completes the first argument with names from the cluster. It
// offers nothing if the cluster does not respond in time.
func (a *App) Complete(list NameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		const most = 100
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		c, err := a.Dial(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var found []string
		for name, err := range list(ctx, c, begun) {
			if err != nil || len(found) == most {
				break
			}
			found = append(found, name)
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteFlag completes the values of a flag from a fixed list.
func CompleteFlag(cmd *cobra.Command, flag string, values ...string) {
	complete := cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
	if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err) // there is no such flag
	}
}
