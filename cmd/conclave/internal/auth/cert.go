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
	"github.com/conclavehq/conclave/internal/authority"
)

const certHelp = `Make a certificate authority (CA) and, with it, the certificates of nodes and
clients. They are PEM files in --dir: ca.pem and ca-key.pem, then NAME.pem and
NAME-key.pem for each certificate. Nothing is ever overwritten.

Who has ca-key.pem can make certificates for anybody. No node needs it: keep it
where nobody else reads it.`

const certExample = `  conclave cert ca
  conclave cert node n1 10.0.0.1 n1.example.com
  conclave cert client billing
  conclave server --name n1 --listen-client-urls https://10.0.0.1:7400 \
    --cert-file n1.pem --key-file n1-key.pem --trusted-ca-file ca.pem
  conclave --endpoints https://10.0.0.1:7400 --cacert ca.pem --cert billing.pem --key billing-key.pem get greeting`

// caName is the name of the CA's files.
const caName = "ca"

// certFlags are the flags of all commands that make certificates.
type certFlags struct {
	dir  string
	days int
}

func (f *certFlags) define(cmd *cobra.Command, days int) {
	cmd.Flags().StringVar(&f.dir, "dir", ".", "directory of the files")
	cmd.Flags().IntVar(&f.days, "days", days, "days for which it is valid")
}

func (f *certFlags) validFor() time.Duration { return time.Duration(f.days) * 24 * time.Hour }

func newCertCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("cert", "Make certificates for nodes and clients", certHelp,
		newCertCACommand(a), newCertNodeCommand(a), newCertClientCommand(a), newCertRevokeCommand(a))
	group.Example = certExample
	return group
}

func newCertCACommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Make the CA that signs all other certificates",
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
		Short: "Make a node's certificate, for clients and other nodes",
		Long: `Make the certificate of the node with that --name, for its clients and the other
nodes. The hosts are the names and addresses in its URLs.`,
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

// checkHosts rejects URLs and ports, which no client would find in the certificate.
func checkHosts(hosts []string) error {
	for _, host := range hosts {
		if host == "" || net.ParseIP(host) == nil && strings.ContainsAny(host, ":/[] ") {
			return cli.UsageErrorf("HOST %q must be a name or an IP address, without scheme and port", host)
		}
	}
	return nil
}

func newCertClientCommand(a *cli.App) *cobra.Command {
	var flags certFlags
	cmd := &cobra.Command{
		Use:   "client NAME",
		Short: "Make a client's certificate",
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

const revokeHelp = `Add certificates to the list of those that are not valid any more, revoked.pem, for
--client-crl-file and --peer-crl-file. Nodes read a new list without a restart;
open connections stay.

Without a file, it makes an empty list if there is none: a node needs one to start with
these flags.`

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
			list := filepath.Join(flags.dir, "revoked.pem")
			if err := ca.Revoke(list, args...); err != nil {
				return err
			}
			done := "revoked " + strings.Join(args, ", ") + " in " + list
			if len(args) == 0 {
				done = "the list of revoked certificates is " + list
			}
			return a.PrintOne(map[string]any{"file": list, "revoked": append([]string{}, args...)}, done, []string{"FILE"}, list)
		},
	}
	cmd.Flags().StringVar(&flags.dir, "dir", ".", "directory of the CA and the list")
	return cmd
}

// ca reads the CA.
func (f *certFlags) ca() (authority.Pair, error) {
	cert, key := f.files(caName)
	ca, err := authority.Load(cert, key)
	if errors.Is(err, fs.ErrNotExist) {
		return ca, fmt.Errorf("there is no CA in %s: make one with conclave cert ca, or name its directory with --dir", f.dir)
	}
	return ca, err
}

func (f *certFlags) files(name string) (cert, key string) {
	return filepath.Join(f.dir, name+".pem"), filepath.Join(f.dir, name+"-key.pem")
}

// issueCert is saveCert for the name of a node or client.
func issueCert(a *cli.App, flags certFlags, name string, issue func() (authority.Pair, error)) error {
	if name == "" || name == caName || name == "revoked" || name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return cli.UsageErrorf("%q cannot name a certificate: it is also the name of its files", name)
	}
	return saveCert(a, flags, name, issue)
}

func saveCert(a *cli.App, flags certFlags, name string, issue func() (authority.Pair, error)) error {
	if flags.days < 1 || flags.days > 36500 {
		return cli.UsageErrorf("--days %d: must be 1 to 36500", flags.days)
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
		return fmt.Errorf("%s exists already: move or delete it first, or choose another --dir", exists.Path)
	}
	if err != nil {
		return err
	}
	until := pair.Cert.NotAfter
	return a.PrintOne(map[string]any{"cert": cert, "key": key, "expires": until},
		fmt.Sprintf("made %s and %s, valid until %s", cert, key, until.UTC().Format(time.DateOnly)),
		[]string{"CERT", "KEY", "EXPIRES"}, cert, key, until.UTC().Format(time.DateOnly))
}
