package snapshot

import (
	"cmp"
	"crypto/tls"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/etcdsource"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// etcdFlags are the connection flags of etcdctl.
type etcdFlags struct {
	endpoints          []string
	user, password     string
	cacert, cert, key  string
	insecureSkipVerify bool
}

func (f *etcdFlags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	endpoints := []string{"http://127.0.0.1:2379"}
	if given := os.Getenv("ETCDCTL_ENDPOINTS"); given != "" {
		endpoints = strings.Split(given, ",")
	}
	set.StringSliceVar(&f.endpoints, "endpoints", endpoints, "etcd members to copy from (ETCDCTL_ENDPOINTS)")
	set.StringVar(&f.user, "user", "", "NAME or NAME:PASSWORD, if etcd requires authentication (ETCDCTL_USER)")
	set.StringVar(&f.password, "password", "", "password for --user (ETCDCTL_PASSWORD)")
	set.StringVar(&f.cacert, "cacert", "", "CA certificate file (ETCDCTL_CACERT)")
	set.StringVar(&f.cert, "cert", "", "client certificate file (ETCDCTL_CERT)")
	set.StringVar(&f.key, "key", "", "client key file (ETCDCTL_KEY)")
	set.BoolVar(&f.insecureSkipVerify, "insecure-skip-tls-verify", false, "do not verify etcd's certificate; for tests only")
}

// fill reads unset flags from etcdctl's variables.
func (f *etcdFlags) fill() {
	f.user = cmp.Or(f.user, os.Getenv("ETCDCTL_USER"))
	f.password = cmp.Or(f.password, os.Getenv("ETCDCTL_PASSWORD"))
	f.cacert = cmp.Or(f.cacert, os.Getenv("ETCDCTL_CACERT"))
	f.cert = cmp.Or(f.cert, os.Getenv("ETCDCTL_CERT"))
	f.key = cmp.Or(f.key, os.Getenv("ETCDCTL_KEY"))
}

func (f *etcdFlags) config() (etcdsource.Config, error) {
	f.fill()
	user, password, _ := strings.Cut(f.user, ":")
	password = cmp.Or(password, f.password)
	if user != "" && password == "" && f.cert == "" {
		return etcdsource.Config{}, cli.UsageErrorf("--user %s: set the password with --user NAME:PASSWORD, --password or ETCDCTL_PASSWORD", user)
	}
	settings, err := f.tls()
	return etcdsource.Config{Endpoints: f.endpoints, User: user, Password: password, TLS: settings}, err
}

// tls returns nil if no flag about certificates is set.
func (f *etcdFlags) tls() (*tls.Config, error) {
	if f.cacert == "" && f.cert == "" && f.key == "" && !f.insecureSkipVerify {
		return nil, nil
	}
	if (f.cert == "") != (f.key == "") {
		return nil, cli.UsageErrorf("--cert and --key must be set together")
	}
	settings, err := secure.ForClient(secure.Files{CA: f.cacert, Cert: f.cert, Key: f.key},
		secure.Files{CA: "--cacert", Cert: "--cert", Key: "--key"})
	if err != nil {
		return nil, cli.AsUsage(err)
	}
	settings.InsecureSkipVerify = f.insecureSkipVerify
	return settings, nil
}
