package snapshot

import (
	"io"
	"log"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/node"
)

// saveOffline writes a backup from the data directories of stopped nodes. It needs no cluster.
func saveOffline(cmd *cobra.Command, a *cli.App, s *saving, path string) error {
	given := cmd.Flags().Changed
	namespace := a.Namespace()
	switch {
	case s.format != formatAll || given("from-revision") || given("every") || given("keep"):
		return cli.UsageErrorf("--data-dir cannot be combined with --format, --from-revision, --every or --keep")
	case s.all == given("namespace") || !s.all && namespace == "":
		return cli.UsageErrorf("--data-dir needs either --namespace or --all")
	case s.all:
		namespace = "" // CONCLAVE_NAMESPACE does not apply here
	}
	failures := fatalLogger(a, "saved")
	log.SetOutput(node.StandardLog(failures))
	req := cluster.RescueRequest{Dirs: s.dirs, Namespace: namespace, DropLost: s.dropLost, Warn: a.Warnf}
	var saved savedBackup
	err := writeAtomically(a, &s.reserve, path, func(out io.Writer, _ string) error {
		return backup.Pipe(func(w io.Writer) error { return node.Rescue(cmd.Context(), failures, req, w) }, func(in io.Reader) (err error) {
			saved, err = s.copyVerified(out, in)
			return err
		})
	})
	if err != nil {
		return err
	}
	a.Warnf("a stopped node may lack the last acknowledged writes, and so may this snapshot")
	if path == "-" {
		return nil
	}
	return a.Print(saved.result(path))
}
