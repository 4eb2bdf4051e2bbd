package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const leaseHelp = `Grant, renew, inspect and revoke leases.

A lease expires unless it is renewed within its TTL. Its keys (put --lease), locks,
claims and registered instances are then released.`

const leaseExample = `  id=$(conclave lease grant 30s)
  conclave put --lease $id worker/7 alive
  conclave lease keep-alive $id &
  conclave lease get $id
  conclave lease revoke $id --reason "maintenance"`

func newLeaseCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("lease", "Manage leases", leaseHelp,
		newLeaseGrantCommand(a), newLeaseKeepAliveCommand(a), newLeaseRevokeCommand(a),
		newLeaseGetCommand(a), newLeaseListCommand(a))
	group.Example = leaseExample
	return group
}

func newLeaseGrantCommand(a *cli.App) *cobra.Command {
	var (
		id   int64
		card runner.SessionFlags
	)
	cmd := &cobra.Command{
		Use:     "grant TTL",
		Short:   "Grant a lease and print its ID",
		Example: "  conclave lease grant 30s",
		Args:    cli.Args("TTL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ttl, err := cli.ParseDuration("TTL", args[0])
			if err != nil {
				return err
			}
			if err := cli.CheckTTL("TTL", ttl); err != nil {
				return err
			}
			card.SetTTL(ttl)
			options := card.Options(a.UserName())
			if cmd.Flags().Changed("id") {
				if id < 1 {
					return cli.UsageErrorf("--id %d: must be 1 or more", id)
				}
				options = append(options, conclave.WithLeaseID(conclave.LeaseID(id)))
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				lease, err := c.GrantLease(ctx, options...)
				if err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"lease_id": lease, "ttl": output.Duration(ttl)}, lease.String(),
					[]string{"LEASE", "TTL"}, lease.String(), output.FormatDuration(ttl))
			})
		},
	}
	cmd.Flags().Int64Var(&id, "id", 0, "ID of the lease (default: assigned by the server)")
	card.DefineCard(cmd)
	return cmd
}

func newLeaseKeepAliveCommand(a *cli.App) *cobra.Command {
	var once bool
	cmd := &cobra.Command{
		Use:     "keep-alive LEASE",
		Aliases: []string{"keepalive"},
		Short:   "Renew a lease until interrupted",
		Long: `Renew a lease until interrupted. It then expires after its TTL. The exit code is 4 if
the lease has expired or does not exist.`,
		Args: cli.Args("LEASE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cli.ParseNumber("LEASE", args[0])
			if err != nil {
				return err
			}
			return keepAlive(cmd.Context(), a, conclave.LeaseID(id), once)
		},
	}
	cmd.Flags().BoolVar(&once, "once", false, "renew it once and exit")
	return cmd
}

func keepAlive(ctx context.Context, a *cli.App, id conclave.LeaseID, once bool) error {
	var s *conclave.Session
	err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) (err error) {
		s, err = c.AttachSession(ctx, id)
		return err
	})
	if errors.Is(err, conclave.ErrLeaseNotFound) {
		return cli.Lost(fmt.Sprintf("cannot renew lease %d", id), err)
	}
	if err != nil {
		return err
	}
	defer s.Detach()
	err = a.PrintOne(map[string]any{"lease_id": id, "ttl": output.Duration(s.TTL())},
		fmt.Sprintf("lease %d renewed, TTL %s", id, output.FormatDuration(s.TTL())),
		[]string{"LEASE", "TTL"}, id.String(), output.FormatDuration(s.TTL()))
	if err != nil || once {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-s.Context().Done():
		return cli.Lost(fmt.Sprintf("lease %d was lost", id), context.Cause(s.Context()))
	}
}

func newLeaseRevokeCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "revoke LEASE",
		Short: "Revoke a lease and release everything it owns",
		Args:  cli.Args("LEASE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cli.ParseNumber("LEASE", args[0])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				released, err := c.RevokeLease(ctx, conclave.LeaseID(id), cmp.Or(reason, "revoked by "+cli.Actor("")))
				if err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"lease_id": id, "released": released},
					fmt.Sprintf("lease %d revoked, %d released", id, released),
					[]string{"LEASE", "RELEASED"}, fmt.Sprint(id), fmt.Sprint(released))
			})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to show to the lease's owner and in the history (default: who has revoked it)")
	return cmd
}

func newLeaseGetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get LEASE",
		Aliases: []string{"timetolive"},
		Short:   "Show a lease with its keys and holds",
		Args:    cli.Args("LEASE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cli.ParseNumber("LEASE", args[0])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				lease, err := c.GetLease(ctx, conclave.LeaseID(id))
				if err != nil {
					return err
				}
				view := leaseView(lease)
				return a.Print(output.Result{
					Data:   view,
					Header: leaseHead,
					Rows:   [][]string{leaseRow(lease)},
					Plain: func(w io.Writer) {
						fmt.Fprintf(w, "lease:     %d\nTTL:       %s\nremaining: %s\nowner:     %s\n",
							lease.ID, output.FormatDuration(lease.TTL), output.FormatDuration(lease.Remaining), lease.Card)
						if grace := output.FormatDuration(lease.ReleaseOnDisconnect); lease.Disconnected {
							fmt.Fprintf(w, "presence:  disconnected; in its grace period of %s\n", grace)
						} else if lease.ReleaseOnDisconnect > 0 {
							fmt.Fprintf(w, "presence:  connected; expires %s after a disconnect\n", grace)
						}
						for _, key := range lease.Keys {
							fmt.Fprintf(w, "key:       %s\n", output.Printable(key))
						}
						for _, owned := range lease.Owns {
							fmt.Fprintf(w, "owns:      %s\n", output.Printable(owned))
						}
					},
				})
			})
		},
	}
}

func newLeaseListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the leases that you may see",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				views, rows := []leaseJSON{}, [][]string{}
				for lease, err := range c.Leases(ctx) {
					if err != nil {
						return err
					}
					views = append(views, leaseView(lease))
					rows = append(rows, leaseRow(lease))
				}
				return a.Print(output.Result{Data: views, Header: leaseHead, Rows: rows})
			})
		},
	}
}

var leaseHead = []string{"LEASE", "TTL", "REMAINING", "OWNER", "OWNS"}

func leaseRow(l *conclave.Lease) []string {
	owns := append([]string{}, l.Owns...)
	for _, key := range l.Keys {
		owns = append(owns, "key/"+key)
	}
	remaining := output.FormatDuration(l.Remaining)
	if l.Disconnected {
		remaining += " (disconnected)"
	}
	return []string{l.ID.String(), output.FormatDuration(l.TTL), remaining, l.Card.String(), strings.Join(owns, " ")}
}

type leaseJSON struct {
	ID        conclave.LeaseID `json:"lease_id"`
	TTL       output.Duration  `json:"ttl"`
	Remaining output.Duration  `json:"remaining"`
	Owner     *output.Card     `json:"owner,omitempty"`
	Keys      []output.Text    `json:"keys,omitempty"`
	Owns      []string         `json:"owns,omitempty"`

	ReleaseOnDisconnect output.Duration `json:"release_on_disconnect,omitempty"`
	Disconnected        bool            `json:"disconnected,omitempty"`
}

func leaseView(l *conclave.Lease) leaseJSON {
	view := leaseJSON{ID: l.ID, TTL: output.Duration(l.TTL), Remaining: output.Duration(l.Remaining), Owner: output.NewCard(&l.Card), Owns: l.Owns}
	view.ReleaseOnDisconnect, view.Disconnected = output.Duration(l.ReleaseOnDisconnect), l.Disconnected
	for _, key := range l.Keys {
		view.Keys = append(view.Keys, output.Text(key))
	}
	return view
}
