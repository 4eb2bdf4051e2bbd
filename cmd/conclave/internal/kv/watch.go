package kv

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const watchHelp = `Print key changes as they are committed, until interrupted. Events are ordered, with no
duplicates or gaps. The watch resumes automatically after a connection failure.

The watch starts at --rev, or with the next change. A command runs once for each event,
one at a time. It receives the value on standard input, and
  CONCLAVE_WATCH_EVENT      PUT or DELETE
  CONCLAVE_WATCH_KEY        the key; CONCLAVE_WATCH_KEY_BASE64 is set instead if the
                            key contains a NUL byte
  CONCLAVE_WATCH_VALUE      the value, unless it exceeds 64 KiB or contains a NUL byte
  CONCLAVE_WATCH_REVISION   the revision of the change
If the command fails, the watch exits with the command's exit code.`

const watchExample = `  conclave watch --prefix config/
  conclave watch --rev 17 --prev-kv greeting
  conclave watch config/app -- sh -c 'cat > app.yaml && systemctl reload app'`

// maxEnvValue is the longest value that fits into an environment variable on all
// systems.
const maxEnvValue = 64 << 10

type watchFlags struct {
	span      spanFlags
	revision  int64
	count     int
	previous  bool
	noPuts    bool
	noDeletes bool
	progress  bool
}

func newWatchCommand(a *cli.App) *cobra.Command {
	var flags watchFlags
	cmd := &cobra.Command{
		Use:     "watch KEY [RANGE-END] [-- COMMAND...]",
		Short:   "Watch keys for changes",
		Long:    watchHelp,
		Example: watchExample,
		Args:    cli.ArgsWithCommand("KEY", "[RANGE-END]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			key, span, err := flags.span.options(own)
			if err != nil {
				return err
			}
			options, err := flags.options(span)
			if err != nil {
				return err
			}
			if a.Format() == output.Table {
				return cli.UsageErrorf("--write-out table: this command supports only simple and json")
			}
			return watch(cmd.Context(), a, key, options, flags, command)
		},
	}
	set := cmd.Flags()
	flags.span.define(cmd)
	set.Int64Var(&flags.revision, "rev", 0, "start at this revision (default: the next one)")
	set.IntVar(&flags.count, "count", 0, "exit after this many changes; 0 for no limit")
	set.BoolVar(&flags.previous, "prev-kv", false, "also print the previous key and value")
	set.BoolVar(&flags.noPuts, "no-puts", false, "omit puts")
	set.BoolVar(&flags.noDeletes, "no-deletes", false, "omit deletes")
	set.BoolVar(&flags.progress, "progress-notify", false, "print the revision at the start and after every 10 s without a change")
	return cmd
}

func (f *watchFlags) options(span []conclave.SpanOption) ([]conclave.WatchOption, error) {
	if f.revision < 0 || f.count < 0 {
		return nil, cli.UsageErrorf("--rev and --count: must be 0 or more")
	}
	if f.noPuts && f.noDeletes {
		return nil, cli.UsageErrorf("--no-puts and --no-deletes cannot both be set")
	}
	var options []conclave.WatchOption
	for _, option := range span {
		options = append(options, option)
	}
	if f.previous {
		options = append(options, conclave.WithPrevious())
	}
	if f.noPuts {
		options = append(options, conclave.WithoutPuts())
	}
	if f.noDeletes {
		options = append(options, conclave.WithoutDeletes())
	}
	if f.progress {
		options = append(options, conclave.WithProgress(10*time.Second))
	}
	return options, nil
}

func watch(ctx context.Context, a *cli.App, key string, options []conclave.WatchOption, flags watchFlags, command []string) error {
	now, err := currentRevision(ctx, a, fmt.Sprintf("watch %q", key), key)
	if err != nil {
		return err
	}
	from := conclave.Revision(flags.revision)
	if from == 0 {
		from = now + 1
	}
	c, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	// A command must not see the change of a watch that this one runs under.
	for _, name := range []string{"KEY", "KEY_BASE64", "VALUE"} {
		_ = os.Unsetenv("CONCLAVE_WATCH_" + name)
	}
	seen := 0
	for event, err := range c.Watch(ctx, key, append(options, conclave.FromRevision(from))...) {
		if err != nil {
			if ctx.Err() != nil {
				return cli.StreamInterrupted(flags.count)
			}
			return err
		}
		if err := printEvent(ctx, a, event, command); err != nil {
			return err
		}
		if event.Type != conclave.EventProgress {
			seen++
		}
		if flags.count > 0 && seen >= flags.count {
			return nil
		}
	}
	return nil
}

// currentRevision returns the current revision. It reads the watched key, because the user may have
// no other permission. An empty key, which selects all keys, is replaced by the first possible key.
func currentRevision(ctx context.Context, a *cli.App, what, key string) (revision conclave.Revision, err error) {
	return revision, a.Probe(ctx, what, func(ctx context.Context, c *conclave.Client) error {
		res, err := c.Range(ctx, cmp.Or(key, "\x00"), conclave.CountOnly())
		if err == nil {
			revision = res.Revision
		}
		return err
	})
}

func printEvent(ctx context.Context, a *cli.App, event conclave.Event, command []string) error {
	name := strings.ToUpper(event.Type.String())
	switch {
	case event.Type == conclave.EventProgress:
		return printProgress(a, event.Revision)
	case command != nil:
		return runForEvent(ctx, a, name, event, command)
	case a.Format() == output.JSON:
		data := map[string]any{"event": name, "revision": event.Revision, "key": output.Text(event.KV.Key)}
		if event.Type == conclave.EventPut {
			data["kv"] = kvView(event.KV)
		}
		if event.Previous != nil {
			data["previous"] = kvView(*event.Previous)
		}
		return output.WriteJSON(a.Stdout(), data)
	}
	_, err := fmt.Fprintln(a.Stdout(), name)
	if event.Previous != nil {
		printKVs(a.Stdout(), []conclave.KV{*event.Previous})
	}
	printKVs(a.Stdout(), []conclave.KV{event.KV})
	return err
}

func printProgress(a *cli.App, revision conclave.Revision) error {
	if a.Format() == output.JSON {
		return output.WriteJSON(a.Stdout(), map[string]any{"event": "PROGRESS", "revision": revision})
	}
	_, err := fmt.Fprintf(a.Stdout(), "progress notify: %d\n", revision)
	return err
}

func runForEvent(ctx context.Context, a *cli.App, name string, event conclave.Event, argv []string) error {
	command := runner.Command{Args: argv, LeavesProcesses: true, Env: append(a.Environment(), eventEnvironment(name, event)...), Stdin: io.Reader(strings.NewReader(event.KV.String()))}
	code, err := command.Run(context.WithoutCancel(ctx), a)
	switch {
	case err != nil:
		return err
	case command.Interrupted(ctx):
		return cli.Exit(code, "")
	case code != 0:
		return cli.Exit(code, fmt.Sprintf("the command failed with exit code %d for key %q at revision %d; stopping the watch", code, event.KV.Key, event.Revision))
	}
	return nil
}

// eventEnvironment describes a change to a command. It omits data that an environment variable
// cannot hold, because the command would fail to start.
func eventEnvironment(name string, event conclave.Event) []string {
	env := []string{"CONCLAVE_WATCH_EVENT=" + name, "CONCLAVE_WATCH_REVISION=" + event.Revision.String()}
	if key := event.KV.Key; strings.Contains(key, "\x00") {
		env = append(env, "CONCLAVE_WATCH_KEY_BASE64="+base64.StdEncoding.EncodeToString([]byte(key)))
	} else {
		env = append(env, "CONCLAVE_WATCH_KEY="+key)
	}
	if value := event.KV.String(); len(value) <= maxEnvValue && !strings.Contains(value, "\x00") {
		env = append(env, "CONCLAVE_WATCH_VALUE="+value)
	}
	return env
}
