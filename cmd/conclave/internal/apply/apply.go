package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
)

const applyHelp = `Set namespaces, quotas, roles, users, queue policies, rate limits and schedules from a YAML file,
and print each difference as old (-) and new (+). The whole file is validated first.

A listed entry is set whole, so an omitted field gets its default. Unlisted entries stay,
unless "prune" names their kind. Namespaces and jobs are never removed, and the entries
that remain keep their pauses and passwords.
The changes are not atomic; after a failure, run the command again. It needs the role root.`

// Commands returns the apply command.
func Commands(a *cli.App) []*cobra.Command {
	var (
		paths          []string
		dryRun, export bool
	)
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Set namespaces, roles, users and policies from a file",
		Long:  applyHelp,
		Example: `  conclave apply --export > cluster.yaml
  conclave apply -f cluster.yaml --dry-run
  conclave apply -f cluster.yaml`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			conn := &connection{app: a}
			defer conn.close()
			switch {
			case export && (len(paths) > 0 || dryRun):
				return cli.UsageErrorf("--export cannot be combined with --file or --dry-run; it writes to standard output")
			case export:
				return exportAll(cmd.Context(), conn)
			case len(paths) == 0 || slices.Contains(paths, ""):
				return cli.UsageErrorf("set -f FILE, or --export to print the current configuration")
			}
			f := &file{lines: map[string]position{}}
			for i, path := range paths {
				if slices.Index(paths, path) < i {
					continue
				}
				if err := f.load(cmd.Context(), a, path); err != nil {
					return cli.AsUsage(err)
				}
			}
			return applyFile(cmd.Context(), conn, f, dryRun)
		},
	}
	cmd.Flags().StringArrayVarP(&paths, "file", "f", nil, "YAML `file`, or - for standard input; several files are applied as one")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the differences, and change nothing")
	cmd.Flags().BoolVar(&export, "export", false, "print the current configuration as such a file")
	return []*cobra.Command{cmd}
}

func (f *file) load(ctx context.Context, a *cli.App, path string) error {
	if path == "-" {
		return f.parse("standard input", cli.Interruptible(ctx, a.Stdin()))
	}
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	return f.parse(path, in)
}

func exportAll(ctx context.Context, conn *connection) error {
	live, err := conn.read(ctx, func(name) bool { return true })
	if err != nil {
		return err
	}
	out := yaml.NewEncoder(conn.app.Stdout())
	out.SetIndent(2)
	return errors.Join(out.Encode(live.manifest), out.Close())
}

func applyFile(ctx context.Context, conn *connection, f *file, dryRun bool) error {
	live, err := conn.read(ctx, func(n name) bool { return has(f.Namespaces, n) })
	if err != nil {
		return err
	}
	if err := f.checkReferences(live); err != nil {
		return cli.AsUsage(err)
	}
	if !live.auth.Enabled && len(f.Users) > 0 {
		conn.app.Warnf("authentication is disabled, so users and roles have no effect; start the nodes with --auth-required")
	}
	changes := plan(&f.manifest, live)
	for i := 0; i < len(changes) && !dryRun; i++ {
		if err := conn.call(ctx, changes[i].Namespace, changes[i].do); err != nil {
			conn.app.Logf("stopped at %s, after %d of %d changes; remove the cause, and run the command again", changes[i].subject(), i, len(changes))
			if i == 0 { // "no changes" would mean that the cluster matches the file
				return err
			}
			return cmp.Or(err, printChanges(conn.app, changes[:i], false))
		}
	}
	return printChanges(conn.app, changes, dryRun)
}

func (c change) subject() string {
	if c.Namespace == "" {
		return fmt.Sprintf("%s %s", c.Kind, c.Name)
	}
	return fmt.Sprintf("%s %s/%s", c.Kind, c.Namespace, c.Name)
}

func printChanges(a *cli.App, changes []change, dryRun bool) error {
	var rows [][]string
	for _, c := range changes {
		rows = append(rows, []string{c.subject(), c.Old, c.New})
	}
	data := map[string]any{"dry_run": dryRun, "changes": append([]change{}, changes...)}
	return a.Print(output.Result{Data: data, Header: []string{"ENTRY", "OLD", "NEW"}, Rows: rows, Plain: func(w io.Writer) {
		for _, c := range changes {
			if c.Old != "" {
				fmt.Fprintf(w, "- %s: %s\n", output.Printable(c.subject()), c.Old)
			}
			if c.New != "" {
				fmt.Fprintf(w, "+ %s: %s\n", output.Printable(c.subject()), c.New)
			}
		}
		switch count := output.Count(int64(len(changes)), "change"); {
		case len(changes) == 0:
			fmt.Fprintln(w, "no changes")
		case dryRun:
			fmt.Fprintln(w, count, "would be applied")
		default:
			fmt.Fprintln(w, count, "applied")
		}
	}})
}
