package mutex

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

// maxLocks is the server's limit on mutexes that are acquired atomically.
const maxLocks = 16

// takesLocks checks the arguments of lock. Several names need a command after --, so that a
// forgotten -- does not lock the name of the command.
func takesLocks(cmd *cobra.Command, args []string) error {
	names, command := cli.SplitCommand(cmd, args)
	if len(names) < 2 || command == nil {
		return cli.ArgsWithCommand("NAME")(cmd, args)
	}
	if len(names) > maxLocks {
		return cli.UsageErrorf("%s: at most %d mutexes can be locked together, not %d", cli.CommandName(cmd), maxLocks, len(names))
	}
	if len(command) == 0 {
		return cli.UsageErrorf("%s: no command after --", cli.CommandName(cmd))
	}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			return cli.UsageErrorf("%s: %s is listed twice", cli.CommandName(cmd), name)
		}
		seen[name] = true
		if err := cli.Args("NAME")(cmd, []string{name}); err != nil {
			return err
		}
	}
	return nil
}

// shareFlags select a read lock or a semaphore.
type shareFlags struct {
	shared      bool
	slots, take int
}

func (f *shareFlags) define(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.shared, "shared", false, "take a shared (read) lock")
	cmd.Flags().IntVar(&f.slots, "slots", 0, "use the mutex as a semaphore with this many slots")
	cmd.Flags().IntVar(&f.take, "take", 1, "number of slots to acquire")
}

func (f *shareFlags) given() bool { return f.shared || f.slots > 0 }

func (f *shareFlags) check(cmd *cobra.Command) error {
	switch {
	case f.shared && f.slots != 0:
		return cli.UsageErrorf("--shared and --slots cannot both be set: --slots implies sharing")
	case cmd.Flags().Changed("slots") && f.slots < 1:
		return cli.UsageErrorf("--slots %d: must be 1 or more", f.slots)
	case cmd.Flags().Changed("take") && f.slots == 0:
		return cli.UsageErrorf("--take needs --slots")
	case f.slots > 0 && (f.take < 1 || f.take > f.slots):
		return cli.UsageErrorf("--take %d: must be 1 to %d, the number of slots", f.take, f.slots)
	}
	return nil
}

func (f *shareFlags) mutex(s *conclave.Session, name string, options []conclave.MutexOption) *conclave.Mutex {
	switch {
	case f.slots > 0:
		return s.Semaphore(name, f.slots, append(options, conclave.Take(f.take))...)
	case f.shared:
		options = append(options, conclave.Shared())
	}
	return s.Mutex(name, options...)
}

// describeMutexes names mutexes in a message, with "and" or "or" between them.
func describeMutexes(names []string, between string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(name)
	}
	return "mutex " + strings.Join(quoted, " "+between+" ")
}

// holdsVariable lists the enclosing holds in the syntax of --guard, one per line.
const holdsVariable = "CONCLAVE_HOLDS"

func lockEnvironment(a *cli.App, names []string, holds conclave.Holds, shared bool) []string {
	env := []string{
		"CONCLAVE_LOCK=" + strings.Join(names, "\n"),
		"CONCLAVE_TOKEN=" + holds[0].Token().String(),
	}
	if shared {
		env = append(env, "CONCLAVE_SLOT="+strconv.Itoa(holds[0].Slot()))
	}
	var all []string
	if isNested(a) {
		all = strings.Split(os.Getenv(holdsVariable), "\n")
	}
	for _, hold := range holds {
		all = append(all, formatHold(hold.Ref()))
	}
	return append(env, holdsVariable+"="+strings.Join(all, "\n"))
}

func formatHold(ref conclave.HoldRef) string {
	text := fmt.Sprintf("mutex:%s:%d", ref.Name, ref.Token)
	if ref.Slot > 0 {
		text += fmt.Sprintf("/%d", ref.Slot)
	}
	return text
}

// isNested reports whether this program runs in the command of another one that holds mutexes of
// the same namespace.
func isNested(a *cli.App) bool {
	return os.Getenv(holdsVariable) != "" && a.InheritsNamespace()
}

// withOuterHolds returns a copy of ctx that declares the holds of enclosing lock commands, which
// are released only after this one exits.
func withOuterHolds(ctx context.Context, a *cli.App, s *conclave.Session) context.Context {
	for _, hold := range outerHolds(a) {
		ctx = s.Keeping(ctx, hold)
	}
	return ctx
}

// outerHolds returns the holds of enclosing lock commands, the outermost first.
func outerHolds(a *cli.App) (holds []conclave.HoldRef) {
	if !isNested(a) {
		return nil
	}
	for line := range strings.Lines(os.Getenv(holdsVariable)) {
		kind, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		name, last, ok := cli.CutLast(rest)
		token, slot, err := cli.ParseHold(last)
		if ok && kind == "mutex" && err == nil {
			holds = append(holds, conclave.HoldRef{Name: name, Token: token, Slot: slot})
		}
	}
	return holds
}
