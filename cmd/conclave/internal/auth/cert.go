package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/security/authority"
)

const certHelp = `Create a certificate authority (CA), and issue node and client certificates for TLS and
mTLS. The PEM files are written to --dir: ca.pem and ca-key.pem for the CA, NAME.pem and
NAME-key.pem for each certificate. Only renew replaces a certificate.

Keep ca-key.pem secret: it can issue a certificate for any user. Nodes do not need it.`

const certExample = `  conclave cert ca
  conclave cert node n1 10.0.0.1 n1.example.com
  conclave cert client billing
  conclave server --name n1 --listen-client-urls https://10.0.0.1:7400 \
    --cert-file n1.pem --key-file n1-key.pem --trusted-ca-file ca.pem
  conclave --endpoints https://10.0.0.1:7400 --cacert ca.pem --cert billing.pem --key billing-key.pem get greeting`

// caName is the name of the CA's files.
const caName = "ca"

// revokedFile is the name of the revocation list.
const revokedFile = "revoked.pem"

// certFlags are the flags of all commands that make certificates.
type certFlags struct {
	dir  string
	days int
}

func (f *certFlags) define(cmd *cobra.Command, days int) {
	cmd.Flags().StringVar(&f.dir, "dir", ".", "directory for the CA and certificate files")
	cmd.Flags().IntVar(&f.days, "days", days, "validity period in days")
}

func (f *certFlags) validFor() time.Duration { return time.Duration(f.days) * 24 * time.Hour }

func (f *certFlags) checkDays() error {
	if f.days < 1 || f.days > 36500 {
		return cli.UsageErrorf("--days %d: must be 1 to 36500", f.days)
	}
	return nil
}

func newCertCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("cert", "Create TLS certificates for nodes and clients", certHelp,
		newCertCACommand(a), newCertNodeCommand(a), newCertClientCommand(a), newCertRenewCommand(a), newCertRevokeCommand(a))
	group.Example = certExample
	return group
}

func newCertCACommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create a certificate authority",
		Args:  cli.Args(),
		RunE: func(*cobra.Command, []string) error {
			return saveCert(a, flags, caName, func() (authority.Pair, error) { return authority.New("conclave ca", flags.validFor()) })
		},
	}
	flags.define(cmd, 3650)
	return cmd
}

func newCertNodeCommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:   "node NAME HOST...",
		Short: "Issue a node certificate",
		Long: `Issue the certificate that a node uses for client and peer connections. NAME is the
node's --name. List every host name and IP address that appears in its URLs.`,
		Example: "  conclave cert node n1 10.0.0.1 n1.example.com",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return cli.Args("NAME", "HOST")(cmd, args)
			}
			return checkHosts(args[1:])
		},
		RunE: func(_ *cobra.Command, args []string) error {
			return issueCert(a, flags, args[0], func() (authority.Pair, error) {
				ca, err := flags.ca()
				if err != nil {
					return ca, err
				}
				return ca.Issue(authority.Node(args[0], args[1:], flags.validFor()))
			})
		},
	}
	flags.define(cmd, 365)
	return cmd
}

// checkHosts rejects URLs and ports, which would never match a client's server name.
func checkHosts(hosts []string) error {
	for _, host := range hosts {
		if host == "" || net.ParseIP(host) == nil && strings.ContainsAny(host, ":/[] ") {
			return cli.UsageErrorf("HOST %q must be a name or an IP address, without a scheme or port", host)
		}
	}
	return nil
}

func newCertClientCommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:   "client NAME",
		Short: "Issue a client certificate for mTLS",
		Args:  cli.Args("NAME"),
		RunE: func(_ *cobra.Command, args []string) error {
			return issueCert(a, flags, args[0], func() (authority.Pair, error) {
				ca, err := flags.ca()
				if err != nil {
					return ca, err
				}
				return ca.Issue(authority.Client(args[0], flags.validFor()))
			})
		},
	}
	flags.define(cmd, 365)
	return cmd
}

const revokeHelp = `Add certificates to the revocation list, revoked.pem, which nodes read through
--client-crl-file and --peer-crl-file. Nodes reload the list without a restart. Open
connections are not closed. Clients do not read the list, so they still accept a revoked
node certificate.

Without FILE, this creates an empty list if there is none. A node needs the file to
start with those flags.`

func newCertRevokeCommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:     "revoke [FILE...]",
		Short:   "Revoke certificates",
		Long:    revokeHelp,
		Example: "  conclave cert revoke billing.pem",
		RunE: func(_ *cobra.Command, args []string) error {
			ca, err := flags.ca()
			if err != nil {
				return err
			}
			list := filepath.Join(flags.dir, revokedFile)
			if err := ca.Revoke(list, args...); err != nil {
				return err
			}
			done := "revoked " + strings.Join(args, ", ") + " in " + list +
				"; this takes effect at each node once it has that list as its --client-crl-file and --peer-crl-file"
			if len(args) == 0 {
				done = "the list of revoked certificates is " + list
			}
			return a.PrintOne(map[string]any{"file": list, "revoked": append([]string{}, args...)}, done, []string{"FILE"}, list)
		},
	}
	cmd.Flags().StringVar(&flags.dir, "dir", ".", "directory of the CA and the revocation list")
	return cmd
}

// ca reads the CA.
func (f *certFlags) ca() (authority.Pair, error) {
	cert, key := f.files(caName)
	ca, err := authority.Load(cert, key)
	if errors.Is(err, fs.ErrNotExist) {
		return ca, fmt.Errorf("there is no CA in %s: create one with conclave cert ca, or set --dir to its directory", f.dir)
	}
	return ca, err
}

func (f *certFlags) files(name string) (cert, key string) {
	return filepath.Join(f.dir, name+".pem"), filepath.Join(f.dir, name+"-key.pem")
}

// issueCert is saveCert for the name of a node or client.
func issueCert(a *cli.App, flags certFlags, name string, issue func() (authority.Pair, error)) error {
	if name == "" || name == caName || name == "revoked" || name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return cli.UsageErrorf("invalid certificate name %q: it must be a plain file name other than ca and revoked", name)
	}
	return saveCert(a, flags, name, issue)
}

func saveCert(a *cli.App, flags certFlags, name string, issue func() (authority.Pair, error)) error {
	if err := flags.checkDays(); err != nil {
		return err
	}
	pair, err := issue()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(flags.dir, 0o755); err != nil {
		return err
	}
	cert, key := flags.files(name)
	err = pair.Save(cert, key)
	if exists := (*fs.PathError)(nil); errors.As(err, &exists) && errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists: move or delete it first, or choose another --dir", exists.Path)
	}
	if err != nil {
		return err
	}
	until := pair.Cert.NotAfter
	return a.PrintOne(map[string]any{"cert": cert, "key": key, "expires": until},
		fmt.Sprintf("made %s and %s, valid until %s", cert, key, until.UTC().Format(time.DateOnly)),
		[]string{"CERT", "KEY", "EXPIRES"}, cert, key, until.UTC().Format(time.DateOnly))
}
