package auth

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/security/authority"
)

const renewHelp = `Replace NAME.pem in --dir by a certificate with a new expiry date, also if it has expired.
The CA, the key, the name and the hosts stay the same, so only that file must be copied to
its node or client. Without NAME, renew all certificates except the CA and revoked ones.

The previous certificate stays valid until it expires. A revocation covers both.`

func newCertRenewCommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:     "renew [NAME...]",
		Short:   "Renew node and client certificates",
		Long:    renewHelp,
		Example: "  conclave cert renew --dir pki\n  conclave cert renew n1 billing",
		RunE:    func(_ *cobra.Command, args []string) error { return renewCerts(a, flags, args) },
	}
	flags.define(cmd, 365)
	return cmd
}

// renewCerts continues after a certificate that it cannot renew, and then fails.
func renewCerts(a *cli.App, flags certFlags, names []string) (failed error) {
	if err := flags.checkDays(); err != nil {
		return err
	}
	ca, err := flags.ca()
	if err != nil {
		return err
	}
	all := len(names) == 0
	if all {
		if names, err = flags.issued(); err != nil {
			return err
		}
	}
	data, rows := []map[string]any{}, [][]string{}
	for _, name := range names {
		cert, key := flags.files(strings.TrimSuffix(name, ".pem"))
		pair, err := ca.Renew(cert, key, filepath.Join(flags.dir, revokedFile), flags.validFor())
		switch {
		case all && errors.Is(err, authority.ErrRevoked):
			a.Warnf("skipped %s: %v", cert, err)
		case err != nil:
			failed = errors.Join(failed, fmt.Errorf("cannot renew %s: %w", cert, err))
		default:
			data = append(data, map[string]any{"cert": cert, "expires": pair.Cert.NotAfter})
			rows = append(rows, []string{cert, pair.Cert.NotAfter.UTC().Format(time.DateOnly)})
		}
	}
	return errors.Join(failed, a.Print(output.Result{Data: data, Header: []string{"CERT", "EXPIRES"}, Rows: rows, Plain: func(w io.Writer) {
		for _, row := range rows {
			fmt.Fprintf(w, "renewed %s, valid until %s\n", row[0], row[1])
		}
	}}))
}

// issued returns the names of the node and client certificates in the directory.
func (f *certFlags) issued() (names []string, err error) {
	entries, err := os.ReadDir(f.dir)
	for _, e := range entries {
		if name, isKey := strings.CutSuffix(e.Name(), "-key.pem"); isKey && name != caName {
			names = append(names, name)
		}
	}
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("there is no certificate to renew in %s: issue one with conclave cert node or conclave cert client", f.dir)
	}
	return names, err
}
