package mutex

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const lockHelp = `Acquire a mutex. If it is held, wait in a FIFO queue.

With a command, the mutex is held until the command and all its processes have ended, apart
from daemons such as gpg-agent. The exit code is the command's. The command receives
  CONCLAVE_LOCK    the name of the mutex; one per line if there are several
  CONCLAVE_TOKEN   the fencing token, which is higher for later grants
  CONCLAVE_SLOT    with --shared or --slots, a number unique among the first name's holders
  CONCLAVE_HOLDS   every hold in the syntax of --guard, one per line
as well as the connection settings, so it can fence its writes with
"conclave put --guard mutex:$CONCLAVE_LOCK:$CONCLAVE_TOKEN". With --shared or --slots,
append /$CONCLAVE_SLOT. With several names, use the lines of CONCLAVE_HOLDS.

Without a command, this prints the token and holds the mutex until interrupted (Ctrl-C
or SIGTERM). To list, show or break locks, use "conclave mutex".

Sharing: --shared takes a read lock, which excludes exclusive holders.
--slots N makes the mutex a semaphore with N slots. Several names before -- are acquired
atomically, in any order. A nested lock that would deadlock with the outer one fails
immediately, with the same exit code as a --wait timeout.

Signals: the command can use the terminal and job control as usual. Stop signals,
SIGUSR1 and SIGUSR2 are forwarded to it, and the mutex is held until it exits.

Lock loss: the lock is lost three quarters of the TTL after its last successful
renewal, or later with a long TTL or --lock-delay. The command's process tree then
receives SIGTERM, followed by SIGKILL, and has exited before another client can acquire
the mutex. The grace period is a fifth of the TTL, at most 5 s; for a TTL of 3 s or more,
a --lock-delay of the TTL plus 5 s extends it to the full 5 s. If an administrator breaks
the lock, or --time-limit passes, the grace period is up to 5 s, and the next holder waits
for it. In all cases the exit code is 4.

If conclave is killed with SIGKILL, Linux also kills the command's processes, except those
of another user: write "sudo conclave lock", not "lock NAME -- sudo". Other systems kill
nothing. Guarded writes are rejected once the TTL has passed.

A mutex prevents concurrent runs, not repeated runs: two hosts with different clocks can
both run a short job with --wait 0. To run a job once a day, store the date of the last
run in a key, as in the last example.`

const lockExample = `  conclave lock invoice/42 -- ./send-invoice 42
  conclave lock nightly --wait 0 -- ./report    # one at a time; exit code 7 if it is running
  conclave lock report --shared -- ./read       # read lock; omit --shared for a write lock
  conclave lock gpu --slots 3 -- ./train        # at most three; CONCLAVE_SLOT is 0, 1 or 2
  conclave lock accounts/1 accounts/2 -- ./transfer
  conclave lock cleanup --ttl 30s --purpose "old uploads" -- ./cleanup
  conclave lock maintenance                     # hold it until interrupted
  DAY=$(date +%F) conclave lock nightly -- sh -c 'last=$(conclave get ran/nightly) || exit; case $last in *$DAY) ;; *) ./report && conclave put ran/nightly $DAY; esac'`

// mutexCommands are the subcommands of "conclave mutex". They are also valid names of locks.
var mutexCommands = []string{"list", "show", "break", "limit", "extend"}

// lockFlags are the flags of the lock command.
type lockFlags struct {
	session runner.SessionFlags
	wait    runner.WaitFlags
	delay   time.Duration
	limit   runner.TimeLimitFlag
	share   shareFlags
}

func newLockCommand(a *cli.App) *cobra.Command {
	var flags lockFlags
	cmd := &cobra.Command{
		Use:               "lock NAME... [-- COMMAND...]",
		Short:             "Acquire a mutex, optionally running a command",
		Long:              lockHelp,
		Example:           lockExample,
		Args:              takesLocks,
		ValidArgsFunction: a.Complete(mutexes.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			names, command := cli.SplitCommand(cmd, args)
			if err := cmp.Or(flags.wait.Parse(cmd), flags.wait.CheckMax(), flags.limit.Check(), cli.CheckNotNegative(cmd, "lock-delay"), flags.share.check(cmd)); err != nil {
				return err
			}
			if flags.delay > cli.MaxLockDelay {
				return cli.UsageErrorf("--lock-delay %s: must be at most %s", flags.delay, output.FormatDuration(cli.MaxLockDelay))
			}
			if command == nil && slices.Contains(mutexCommands, names[0]) {
				a.Warnf(`this acquires a lock named %q, and holds it until interrupted; you may want "conclave mutex %s"`, names[0], names[0])
			}
			return lock(cmd.Context(), a, names, command, flags)
		},
	}
	flags.session.Define(cmd)
	flags.wait.Define(cmd)
	cmd.Flags().DurationVar(&flags.delay, "lock-delay", 0, "block other clients for this long if the lock is lost; at most 1m")
	flags.limit.Define(cmd, "mutex")
	flags.share.define(cmd)
	return cmd
}

func lock(ctx context.Context, a *cli.App, names, command []string, flags lockFlags) error {
	var grace runner.Grace
	if command != nil {
		grace = flags.session.ReserveGrace(flags.session.TTL(), max(flags.session.TTL(), flags.delay))
	}
	s, err := flags.session.Open(ctx, a)
	if err != nil {
		return err
	}
	defer runner.CloseSession(ctx, a, s)

	holds, err := acquire(ctx, a, s, names, flags)
	if err != nil {
		return err
	}
	if command == nil {
		if err := runner.PrintToken(a, "mutex", names[0], holds[0].Token(), s.ID()); err != nil {
			return err
		}
	}
	grace.DelayLeft = func(ctx context.Context) (time.Duration, error) { return delayLeft(ctx, a, holds) }
	return runner.Hold{
		Session:     s,
		Description: describeMutexes(names, "and"),
		Context:     holds.Context(),
		Release:     holds.Unlock,
		Env:         lockEnvironment(a, names, holds, flags.share.given()),
		Command:     command,
		Grace:       grace.In(s),
	}.Keep(ctx, a)
}

// acquire locks the mutexes.
func acquire(ctx context.Context, a *cli.App, s *conclave.Session, names []string, flags lockFlags) (conclave.Holds, error) {
	var mutexes []*conclave.Mutex
	for _, name := range names {
		options := []conclave.MutexOption{flags.limit.Option()}
		if flags.delay > 0 {
			options = append(options, conclave.WithLockDelay(flags.delay))
		}
		if flags.wait.Timeout() > 0 {
			options = append(options, conclave.WithWait(flags.wait.Timeout()))
		}
		mutexes = append(mutexes, flags.share.mutex(s, name, options))
	}
	ctx = withOuterHolds(ctx, a, s)
	try := flags.wait.IsSet() && flags.wait.Timeout() == 0
	holds, err := lockAll(ctx, s, mutexes, try)
	switch {
	case errors.Is(err, conclave.ErrDeadlock):
		return nil, err
	case errors.Is(err, conclave.ErrHeld) || errors.Is(err, conclave.ErrWaitTimeout):
		return nil, flags.wait.TimeoutError(describeMutexes(names, "or"), holderOf(context.WithoutCancel(ctx), a, names[0], err))
	}
	return holds, err
}

// lockAll acquires the mutexes atomically.
func lockAll(ctx context.Context, s *conclave.Session, mutexes []*conclave.Mutex, try bool) (conclave.Holds, error) {
	if len(mutexes) > 1 {
		if all := s.All(mutexes...); try {
			return all.TryLock(ctx)
		} else {
			return all.Lock(ctx)
		}
	}
	lock := (*conclave.Mutex).Lock
	if try {
		lock = (*conclave.Mutex).TryLock
	}
	hold, err := lock(mutexes[0], ctx)
	return conclave.Holds{hold}, err
}

// holderOf returns the holder for an error message, or nil if it is not known.
func holderOf(ctx context.Context, a *cli.App, name string, refused error) (card *conclave.Card) {
	var e *conclave.Error
	if errors.As(refused, &e) && e.Holder != nil {
		return e.Holder
	}
	_ = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		m, err := c.GetMutex(ctx, name)
		if err == nil && m.Hold != nil {
			card = &m.Hold.Card
		}
		return err
	})
	return card
}

// reportLag is how much of a reported lock-delay may have passed already: an idle cluster advances its
// log clock once a second. The rest is a margin for signal delivery.
const reportLag = time.Second + 250*time.Millisecond

// delayLeft returns how long the lock-delays of the broken holds keep other clients out at least.
func delayLeft(ctx context.Context, a *cli.App, holds conclave.Holds) (time.Duration, error) {
	c, err := a.Dial(ctx)
	if err != nil {
		return 0, err
	}
	left := cli.MaxLockDelay
	for _, hold := range holds {
		if hold.Held() {
			continue
		}
		m, err := c.GetMutex(ctx, hold.Name())
		if err != nil {
			return 0, err
		}
		left = min(left, delayOf(m, hold.Ref()))
	}
	return left*99/100 - reportLag, nil // clock rates may differ by 1 %
}

// delayOf returns the reported lock-delay of a broken hold, or 0 if the mutex has none for that hold.
func delayOf(m *conclave.MutexInfo, hold conclave.HoldRef) time.Duration {
	for _, share := range m.Sharers {
		if share.Slot == hold.Slot { // a delayed slot has no token
			return share.DelayedFor
		}
	}
	if m.LastBreak != nil && m.LastBreak.Token == hold.Token {
		return m.DelayedFor
	}
	return 0
}
