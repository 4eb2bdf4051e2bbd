package kv

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const getHelp = `Read a key, all keys with a prefix, or the range [KEY, RANGE-END).

Each key and each value is printed on its own line. With --print-value-only, the value
of a single KEY is written to a file or pipe without a trailing newline. If the key does
not exist, nothing is printed, and the exit code is 7 with --print-value-only and 0 without.`

const getExample = `  conclave get greeting
  conclave get --prefix config/ --keys-only
  conclave get --prefix "" --sort-by modify --order descend --limit 5
  conclave get --rev 17 greeting
  conclave get --print-value-only config/app > app.yaml`

type getFlags struct {
	span        spanFlags
	limit       int64
	revision    int64
	minModified int64
	sortBy      string
	order       string
	consistency string
	keysOnly    bool
	countOnly   bool
	valueOnly   bool
}

func (f *getFlags) define(cmd *cobra.Command) {
	f.span.define(cmd)
	set := cmd.Flags()
	set.Int64Var(&f.limit, "limit", 0, "maximum number of keys; 0 for no limit")
	set.Int64Var(&f.revision, "rev", 0, "read at this revision; 0 for the current one")
	set.Int64Var(&f.minModified, "min-mod-rev", 0, "only keys modified at this revision or later")
	set.StringVar(&f.sortBy, "sort-by", "", "sort by key, version, create, modify or value")
	set.StringVar(&f.order, "order", "", "sort order: ascend or descend")
	set.StringVar(&f.consistency, "consistency", "l", "l: linearizable; s: serializable (may be stale, works without a quorum)")
	set.BoolVar(&f.keysOnly, "keys-only", false, "print keys without values")
	set.BoolVar(&f.countOnly, "count-only", false, "print the number of keys")
	set.BoolVar(&f.valueOnly, "print-value-only", false, "print values without keys")
	cli.CompleteFlag(cmd, "sort-by", "key", "version", "create", "modify", "value")
	cli.CompleteFlag(cmd, "order", "ascend", "descend")
	cli.CompleteFlag(cmd, "consistency", "l", "s")
}

var sortTargets = map[string]conclave.SortBy{
	"": conclave.SortByKey, "key": conclave.SortByKey, "version": conclave.SortByVersion,
	"create": conclave.SortByCreated, "modify": conclave.SortByModified, "value": conclave.SortByValue,
}

// options converts the flags for the SDK. plain reports whether keys come in key
// order.
func (f *getFlags) options() (options []conclave.RangeOption, plain bool, err error) {
	for name, n := range map[string]int64{"--limit": f.limit, "--rev": f.revision, "--min-mod-rev": f.minModified} {
		if n < 0 {
			return nil, false, cli.UsageErrorf("%s %d: must be 0 or more", name, n)
		}
	}
	target, ok := sortTargets[strings.ToLower(f.sortBy)]
	if !ok {
		return nil, false, cli.UsageErrorf("--sort-by %q: must be key, version, create, modify or value", f.sortBy)
	}
	descend := false
	switch strings.ToLower(f.order) {
	case "", "ascend":
	case "descend":
		descend = true
	default:
		return nil, false, cli.UsageErrorf("--order %q: must be ascend or descend", f.order)
	}
	plain = target == conclave.SortByKey && !descend
	if !plain {
		options = append(options, conclave.Sorted(target, descend))
	}
	switch f.consistency {
	case "l":
	case "s":
		options = append(options, conclave.Serializable(0))
	default:
		return nil, false, cli.UsageErrorf("--consistency %q: must be l (linearizable) or s (serializable)", f.consistency)
	}
	if f.limit > 0 {
		options = append(options, conclave.WithLimit(f.limit))
	}
	if f.revision > 0 {
		options = append(options, conclave.AtRevision(conclave.Revision(f.revision)))
	}
	if f.minModified > 0 {
		options = append(options, conclave.ModifiedSince(conclave.Revision(f.minModified)))
	}
	if f.keysOnly {
		options = append(options, conclave.KeysOnly())
	}
	if f.countOnly {
		options = append(options, conclave.CountOnly())
	}
	return options, plain, nil
}

func newGetCommand(a *cli.App) *cobra.Command {
	var flags getFlags
	cmd := &cobra.Command{
		Use:     "get KEY [RANGE-END]",
		Short:   "Read keys",
		Long:    getHelp,
		Example: getExample,
		Args:    cli.Args("KEY", "[RANGE-END]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, span, err := flags.span.options(args)
			if err != nil {
				return err
			}
			options, plain, err := flags.options()
			if err != nil {
				return err
			}
			for _, option := range span {
				options = append(options, option)
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				res, err := readRange(ctx, c, key, options, plain && !flags.countOnly, flags.limit)
				if err != nil {
					return err
				}
				if flags.valueOnly && !flags.countOnly && len(span) == 0 && len(res.KVs) == 0 && !a.AsEtcdctl {
					a.No("key %q does not exist", key)
				}
				return printRange(a, res, flags, len(span) == 0)
			})
		},
	}
	flags.define(cmd)
	return cmd
}

// readRange reads all results. A response is truncated at 4 MiB; in key order, the rest is read
// page by page at the same revision.
func readRange(ctx context.Context, c *conclave.Client, key string, options []conclave.RangeOption, pages bool, limit int64) (*conclave.RangeResult, error) {
	res, err := c.Range(ctx, key, options...)
	if err != nil || !res.More || !pages || limit > 0 && int64(len(res.KVs)) >= limit {
		return res, err
	}
	res.KVs, res.More = nil, false
	for kv, err := range c.All(ctx, key, append(options, conclave.AtRevision(res.Revision))...) {
		if err != nil {
			return nil, err
		}
		res.KVs = append(res.KVs, kv)
	}
	res.More = int64(len(res.KVs)) < res.Count
	return res, nil
}

// printRange prints keys; single means that only one was requested.
func printRange(a *cli.App, res *conclave.RangeResult, flags getFlags, single bool) error {
	if res.More && flags.limit == 0 {
		a.Incomplete("the result was truncated; read it in key order, or set --limit")
	}
	data := map[string]any{"revision": res.Revision, "count": res.Count, "more": res.More, "kvs": kvViews(res.KVs)}
	x := output.Result{Data: data, Header: kvHead, Rows: kvRows(res.KVs)}
	if flags.countOnly {
		x.Header, x.Rows = []string{"COUNT"}, [][]string{{fmt.Sprint(res.Count)}}
	}
	x.Plain = func(w io.Writer) {
		switch {
		case flags.countOnly:
			fmt.Fprintln(w, res.Count)
		case flags.keysOnly:
			for _, kv := range res.KVs {
				fmt.Fprintln(w, kv.Key)
			}
		case flags.valueOnly:
			for _, kv := range res.KVs {
				a.PrintValue(w, kv.Value, single)
			}
		default:
			printKVs(w, res.KVs)
		}
	}
	return a.Print(x)
}
