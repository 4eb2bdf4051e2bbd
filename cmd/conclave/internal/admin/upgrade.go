package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const upgradeHelp = `After a rolling upgrade, the cluster keeps its command format, so every node can return to
the previous release. Finalizing the upgrade activates the new format and the features
that need it, and cannot be undone. It happens automatically after --finalize-after.`

func newUpgradeCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("upgrade", "Show or finalize a rolling upgrade", upgradeHelp,
		&cobra.Command{
			Use:   "status",
			Short: "Show the nodes' versions, the active format and whether a rollback is possible",
			Args:  cli.Args(),
			RunE:  runUpgrade(a, (*conclave.Client).Upgrade),
		},
		&cobra.Command{
			Use:   "finalize",
			Short: "Activate the new format; nodes cannot be rolled back afterwards",
			Long: `Activate the newest command format. All nodes must be running the new version. Nodes
cannot be rolled back afterwards. If the upgrade is already finalized, nothing changes.`,
			Args: cli.Args(),
			RunE: runUpgrade(a, (*conclave.Client).FinalizeUpgrade),
		})
	group.Example = "  conclave upgrade status\n  conclave upgrade finalize"
	return group
}

// runUpgrade returns a command that makes a call and prints the state afterwards.
func runUpgrade(a *cli.App, call func(*conclave.Client, context.Context) (conclave.Upgrade, error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
			state, err := call(c, ctx)
			if err != nil {
				return err
			}
			s, rows := upgradeStatus{Upgrade: output.NewUpgrade(state)}, [][]string(nil)
			for _, n := range state.Nodes {
				node := upgradeNode(n)
				s.Nodes = append(s.Nodes, node)
				rows = append(rows, []string{n.Name, n.Version, node.format(), fmt.Sprint(state.ActiveFormat), fmt.Sprint(s.RollbackPossible)})
			}
			return a.Print(output.Result{
				Data: s, Header: []string{"NAME", "VERSION", "SUPPORTED FORMAT", "ACTIVE FORMAT", "ROLLBACK POSSIBLE"}, Rows: rows, Plain: s.print,
			})
		})
	}
}

type upgradeStatus struct {
	*output.Upgrade
	Nodes []upgradeNode `json:"nodes"`
}

type upgradeNode struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Format  int    `json:"format,omitempty"`
}

func (n upgradeNode) format() string {
	if n.Format == 0 {
		return "unreachable"
	}
	return fmt.Sprint(n.Format)
}

func (s upgradeStatus) print(w io.Writer) {
	fmt.Fprintf(w, "upgrade: %s\n", s.Summary())
	for _, n := range s.Nodes {
		support := n.format()
		if n.Format != 0 {
			support = "supports format " + support
		}
		fmt.Fprintf(w, "  %s: version %s, %s\n", output.Printable(n.Name), output.Printable(cmp.Or(n.Version, "unknown")), support)
	}
	if next := s.Next(); next != "" {
		fmt.Fprintln(w, next)
	}
}
