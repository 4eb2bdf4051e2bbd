package mutex

import (
	"context"
	"fmt"
	"io"
	"iter"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const mutexHelp = `Inspect the holders and waiters of mutexes, break a hold, or limit a semaphore.

To acquire a mutex, use "conclave lock".`

const mutexExample = `  conclave mutex list
  conclave mutex show invoice/42
  conclave mutex break invoice/42 --reason "worker-7 hangs, see ticket 1234"
  conclave mutex limit gpu 2          # at most 2 slots, regardless of "lock --slots"`

// Commands returns the lock and mutex commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newLockCommand(a), newMutexCommand(a)}
}

func newMutexCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("mutex", "Inspect, break and limit mutexes", mutexHelp,
		mutexes.ListCommand(a, "List mutexes that have holders, waiters, a lock-delay or a limit"),
		mutexes.ShowCommand(a, "show NAME", "Show the holders and waiters of a mutex", (*conclave.Client).GetMutex),
		newMutexBreakCommand(a), newMutexExtendCommand(a), newMutexLimitCommand(a))
	group.Example = mutexExample
	return group
}

func newMutexBreakCommand(a *cli.App) *cobra.Command {
	var (
		reason, actor string
		token         int64
		slot          int
		now           bool
	)
	cmd := &cobra.Command{
		Use:   "break NAME --reason TEXT [--token TOKEN] [--slot SLOT]",
		Short: "Force the release of a mutex",
		Long: `Force the release of a mutex. The holder's command is terminated, its guards fail, and
the reason is recorded. The next waiter acquires the mutex when the holder has stopped, or
after one TTL or any longer --lock-delay.

--token breaks only that hold, in case the holder has changed. A shared mutex is taken
from all its holders unless --slot selects one.`,
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(mutexes.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return cli.UsageErrorf("--reason is missing: set a reason to record and show to the holder")
			}
			var options []conclave.BreakOption
			if now {
				options = append(options, conclave.Immediately())
			}
			if cmd.Flags().Changed("token") {
				if token < 1 {
					return cli.UsageErrorf("--token %d: must be the token that conclave mutex show prints", token)
				}
				options = append(options, conclave.OnlyToken(conclave.Token(token)))
			}
			if cmd.Flags().Changed("slot") {
				if slot < 0 {
					return cli.UsageErrorf("--slot %d: must be the slot that conclave mutex show prints", slot)
				}
				options = append(options, conclave.OnlySlot(slot))
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				broken, err := c.BreakMutex(ctx, args[0], reason, cli.Actor(actor), options...)
				if err != nil {
					return err
				}
				text := fmt.Sprintf("broke mutex %s, token %d, held by %s", args[0], broken.Token, broken.Holder)
				if broken.Token == 0 {
					text = "ended the delay of mutex " + args[0]
				}
				return a.PrintOne(
					map[string]any{"name": args[0], "broken_token": broken.Token, "holder": output.NewCard(&broken.Holder)}, text,
					[]string{"NAME", "TOKEN", "HOLDER"}, args[0], broken.Token.String(), broken.Holder.String())
			})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason for this action (required)")
	cmd.Flags().StringVar(&actor, "actor", "", "name to record for this action (default: USER@HOST)")
	cmd.Flags().BoolVar(&now, "now", false, "do not wait for the holder, who may then run beside the next one")
	cmd.Flags().Int64Var(&token, "token", 0, "break only the hold with this token (default: any)")
	cmd.Flags().IntVar(&slot, "slot", 0, "break only the shared hold with this slot (default: all)")
	return cmd
}

func newMutexLimitCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "limit NAME COUNT|none",
		Short: "Limit the number of slots in use",
		Long: `Limit the number of slots of a mutex that can be in use, regardless of what clients
request. Lowering the limit does not affect current holders; new ones wait until usage
falls below it. A limit of 0 blocks all new holds, including exclusive ones. "none"
removes the limit.`,
		Args:              cli.Args("NAME", "COUNT"),
		ValidArgsFunction: a.Complete(mutexes.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, limit := args[0], -1
			if args[1] != "none" {
				count, err := strconv.Atoi(args[1])
				if err != nil || count < 0 {
					return cli.UsageErrorf("COUNT %q: must be 0 or more, or none", args[1])
				}
				limit = count
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if limit < 0 {
					if err := c.Mutex(name).RemoveLimit(ctx); err != nil {
						return err
					}
				} else if err := c.Mutex(name).SetLimit(ctx, limit); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": name, "limit": args[1]}, "OK", []string{"NAME", "LIMIT"}, name, args[1])
			})
		},
	}
}

var mutexes = cli.Resource[*conclave.MutexInfo, mutexJSON]{
	List: (*conclave.Client).Mutexes, Name: func(m *conclave.MutexInfo) string { return m.Name },
	View: mutexView, Header: []string{"NAME", "HOLDER", "TOKEN", "SINCE", "EXPIRES", "WAITING"}, Row: mutexRow, Rows: mutexRows, Plain: printMutex,
}

func mutexRow(m *conclave.MutexInfo) []string {
	row := []string{m.Name, "", "", "", "", fmt.Sprint(m.Waiting)}
	if m.Hold != nil {
		row[1], row[2] = m.Hold.Card.String(), m.Hold.Token.String()
		row[3], row[4] = output.FormatTime(m.Hold.Card.Since), output.FormatDuration(m.Hold.ExpiresIn)
		if m.Used > m.Hold.Units {
			row[1] += " and others"
		}
	}
	return row
}

// mutexRows returns the rows of a mutex and its waiters, which show a position instead of a token.
func mutexRows(m *conclave.MutexInfo) [][]string {
	rows := [][]string{mutexRow(m)}
	for i, hold := range m.Sharers {
		row := []string{m.Name, hold.Card.String(), fmt.Sprintf("%s, slot %d", hold.Token, hold.Slot), output.FormatTime(hold.Card.Since), output.FormatDuration(hold.ExpiresIn), ""}
		if i == 0 {
			row[5], rows = rows[0][5], nil
		}
		rows = append(rows, row)
	}
	for _, waiter := range m.Waiters {
		place := fmt.Sprintf("waits, %d. in line", waiter.Position)
		rows = append(rows, []string{m.Name, waiter.Card.String(), place, output.FormatTime(waiter.Card.Since), "", ""})
	}
	return rows
}

func printMutex(w io.Writer, m *conclave.MutexInfo) {
	fmt.Fprintf(w, "mutex:   %s\n", m.Name)
	switch {
	case len(m.Sharers) > 0:
		printSharers(w, m)
	case m.Hold != nil:
		fmt.Fprintf(w, "holder:  %s\ntoken:   %d\nsession: %d\nsince:   %s\nexpires: in %s unless renewed\n",
			m.Hold.Card, m.Hold.Token, m.Hold.Lease, output.FormatTime(m.Hold.Card.Since), output.FormatDuration(m.Hold.ExpiresIn))
		if m.Hold.TimeLimit > 0 {
			fmt.Fprintf(w, "ends:    %s\n", output.FormatTimeLimit(m.Hold.TimeLimit, m.Hold.TimeLeft))
		}
		if m.Hold.Count > 1 {
			fmt.Fprintf(w, "count:   %d\n", m.Hold.Count)
		}
	case m.DelayedFor > 0:
		fmt.Fprintf(w, "holder:  nobody for another %s, because the last one was lost\n", output.FormatDuration(m.DelayedFor))
	default:
		fmt.Fprintln(w, "holder:  nobody")
	}
	if m.Limit != nil {
		fmt.Fprintf(w, "limit:   %d\n", *m.Limit)
	}
	fmt.Fprintf(w, "waiting: %d\n", m.Waiting)
	for _, waiter := range m.Waiters {
		fmt.Fprintf(w, "  %d. %s since %s%s\n", waiter.Position, waiter.Card, output.FormatTime(waiter.Card.Since), wanted(m.Name, waiter.Wants()))
	}
	if b := m.LastBreak; b != nil {
		actor := b.Actor
		if b.TimedOut {
			actor = "its time limit"
		}
		fmt.Fprintf(w, "broken:  token %d of %s, %s by %s: %s\n", b.Token, b.Holder, output.FormatTime(b.At), actor, b.Reason)
		if b.User != "" {
			fmt.Fprintf(w, "by user: %s\n", b.User)
		}
	}
}

func printSharers(w io.Writer, m *conclave.MutexInfo) {
	fmt.Fprintf(w, "shared:  %d in use\n", m.Used)
	for _, hold := range m.Sharers {
		many := ""
		if hold.Units > 1 {
			many = fmt.Sprintf(" (%d units)", hold.Units)
		}
		if hold.Lease == 0 {
			fmt.Fprintf(w, "  slot %d%s: nobody for another %s, because %s was lost\n", hold.Slot, many, output.FormatDuration(hold.DelayedFor), hold.Card)
			continue
		}
		fmt.Fprintf(w, "  slot %d%s: %s since %s, token %d, session %d, expires in %s unless renewed\n",
			hold.Slot, many, hold.Card, output.FormatTime(hold.Card.Since), hold.Token, hold.Lease, output.FormatDuration(hold.ExpiresIn))
		if hold.TimeLimit > 0 {
			fmt.Fprintf(w, "    ends %s\n", output.FormatTimeLimit(hold.TimeLimit, hold.TimeLeft))
		}
	}
}

// wanted describes a waiter's request, unless it is for exclusive use of only this mutex.
func wanted(name string, wants []conclave.Want) (text string) {
	for _, want := range wants {
		if want.Name != name {
			text += fmt.Sprintf(", also for %s", want.Name)
		} else if want.Units > 0 {
			text += fmt.Sprintf(", to share it (%d units)", want.Units)
		}
	}
	return text
}

// Names lists mutex names for shell completion.
func Names(ctx context.Context, c *conclave.Client, prefix string) iter.Seq2[string, error] {
	return mutexes.Names(ctx, c, prefix)
}
