package runner

import (
	"context"
	"errors"
	"strings"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Hold is an acquired mutex, leadership, barrier round or registration, and the command to run
// under it.
type Hold struct {
	Session     *conclave.Session // nil if the hold outlives sessions; Release must then succeed
	Description string            // e.g. `mutex "invoice"`
	Context     context.Context
	Release     func(context.Context) error
	Env         []string
	Command     []string // nil: hold until interrupted
	Grace       Grace
	// Advisory is set if the hold excludes no other command, so that its loss need not say whether this one ran.
	Advisory bool
	// Stopping is passed to the [Command].
	Stopping <-chan struct{}
}

// Keep runs the command, or waits for an interrupt if there is none, and then releases the hold.
// The error carries the command's exit code, or cli.ExitLost if the hold was lost.
func (t Hold) Keep(ctx context.Context, a *cli.App) error {
	code, lost := cli.ExitOK, func(what string, cause error) error { return cli.Lost(what+" was lost", cause) }
	if t.Command == nil {
		select {
		case <-ctx.Done():
		case <-t.Context.Done():
		}
	} else {
		var err error
		command := Command{Args: t.Command, Env: append(a.Environment(), t.Env...), Stdin: a.Stdin(), Grace: t.Grace, Grant: t.Description, Stopping: t.Stopping}
		if !t.Advisory {
			lost = command.Lost
		}
		if code, err = command.Run(t.Context, a); err != nil && t.Context.Err() == nil {
			return err
		}
	}
	if t.Context.Err() != nil {
		cause := context.Cause(t.Context)
		if t.Session != nil && errors.Is(context.Cause(t.Session.Context()), conclave.ErrLost) {
			cause = context.Cause(t.Session.Context()) // it has more details
		}
		return lost(t.Description, cause)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ReleaseTimeout)
	defer cancel()
	switch err := t.Release(ctx); {
	case errors.Is(err, conclave.ErrLost), errors.Is(err, conclave.ErrNoLeader):
		return lost(t.Description, err) // the report of the loss has not arrived
	case err != nil:
		a.Logf("%s; it will be released at most %s after the cluster recovers", output.OneLine(cli.Message(err)), output.FormatDuration(t.Session.TTL()))
		t.Session.Detach() // closing it would fail as well
	}
	if code != cli.ExitOK {
		return cli.Exit(code, "")
	}
	return nil
}

// PrintToken prints a fencing token or term. The simple format prints only the number, for command
// substitution.
func PrintToken(a *cli.App, kind, name string, token conclave.Token, lease conclave.LeaseID) error {
	number := "token"
	if kind == "election" {
		number = "term"
	}
	return a.PrintOne(
		map[string]any{"name": name, number: token, "lease_id": lease}, token.String(),
		[]string{"NAME", strings.ToUpper(number), "LEASE"}, name, token.String(), lease.String(),
	)
}
