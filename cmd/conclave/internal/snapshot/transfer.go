package snapshot

import (
	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
)

// Commands returns the snapshot and import commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newSnapshotCommand(a), newImportCommand(a)}
}

const importHelp = `Import the keys of another store into a namespace, with their revisions, versions
and leases, so that clients can resume from their last revision.`

func newImportCommand(a *cli.App) *cobra.Command {
	return cli.NewGroup("import", "Import keys from etcd into a namespace", importHelp, newImportEtcdCommand(a), newImportEtcdDataCommand(a))
}
