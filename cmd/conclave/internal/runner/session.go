package runner

import (
	"cmp"
	"context"
	"os/user"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// SessionFlags holds the flags of a command that opens a session: its TTL and its owner metadata.
type SessionFlags struct {
	ttl      time.Duration
	identity string
	purpose  string
	// grace is how long before its TTL the session counts as lost, so that a child process has
	// exited before another client can acquire its hold. It is 0 without a child process.
	grace time.Duration
}

// Define adds --ttl, --identity and --purpose.
func (f *SessionFlags) Define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.DurationVar(&f.ttl, "ttl", 10*time.Second, "session TTL: holds are released this long after the process dies")
	f.DefineCard(cmd)
}

// DefineCard adds only --identity and --purpose.
func (f *SessionFlags) DefineCard(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.identity, "identity", "", "owner name shown to other clients (default: the user name)")
	cmd.Flags().StringVar(&f.purpose, "purpose", "", "purpose shown to other clients")
}

// Options returns the SDK's session options. login is the default identity; it may be empty.
func (f *SessionFlags) Options(login string) []conclave.SessionOption {
	identity := cmp.Or(f.identity, login)
	if identity == "" {
		if u, err := user.Current(); err == nil {
			identity = u.Username
		}
	}
	var options []conclave.SessionOption
	if identity != "" {
		options = append(options, conclave.WithIdentity(identity))
	}
	if f.purpose != "" {
		options = append(options, conclave.WithPurpose(f.purpose))
	}
	if f.ttl != 0 {
		options = append(options, conclave.WithTTL(f.ttl))
	}
	return append(options, conclave.WithGrace(f.grace))
}

// Open opens a session. The session outlives ctx, so that a child process can shut down cleanly.
func (f *SessionFlags) Open(ctx context.Context, a *cli.App) (*conclave.Session, error) {
	if err := cli.CheckTTL("--ttl", f.ttl); err != nil {
		return nil, err
	}
	a.QueueMessages()
	var s *conclave.Session
	err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) (err error) {
		s, err = c.NewSession(ctx, f.Options(a.UserName())...)
		return err
	})
	return s, err
}

// ReleaseTimeout limits each release request when a command exits.
const ReleaseTimeout = 5 * time.Second

// CloseSession closes a session, even if ctx is done, and reports a failure on standard error.
func CloseSession(ctx context.Context, a *cli.App, s *conclave.Session) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ReleaseTimeout)
	defer cancel()
	if err := s.Close(ctx); err != nil {
		a.Notef("%s; its holds will be released within %s", output.OneLine(cli.Message(err)), output.FormatDuration(s.TTL()))
	}
}

// TTL returns the value of --ttl.
func (f *SessionFlags) TTL() time.Duration { return f.ttl }

// SetTTL sets the TTL of a command that derives it from another argument.
func (f *SessionFlags) SetTTL(ttl time.Duration) { f.ttl = ttl }
