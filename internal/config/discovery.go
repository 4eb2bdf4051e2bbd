package config

import (
	"errors"
	"slices"

	"github.com/spf13/pflag"
)

// Discovery has the settings with which the nodes of a new cluster find each other. They have
// etcd's names, and count for an empty data directory only.
type Discovery struct {
	// Endpoints are those of a running cluster, and Token names the new one there.
	Endpoints string `flag:"discovery-endpoints"`
	Token     string `flag:"discovery-token"`
	// URL is a directory for the new cluster in etcd's v2 API.
	URL string `flag:"discovery"`
	// SRV is a domain whose SRV records list the nodes, and SRVName a suffix of the service.
	SRV     string `flag:"discovery-srv"`
	SRVName string `flag:"discovery-srv-name"`

	User       string `flag:"discovery-user"`
	Password   string `flag:"discovery-password"`
	CACert     string `flag:"discovery-cacert"`
	Cert       string `flag:"discovery-cert"`
	Key        string `flag:"discovery-key"`
	SkipVerify bool   `flag:"discovery-insecure-skip-tls-verify"`
	// InsecureTransport connects without TLS to endpoints that have no scheme, unless there are
	// other TLS settings.
	InsecureTransport bool `flag:"discovery-insecure-transport"`
}

func discoveryFlags(flags *pflag.FlagSet) {
	flags.String("discovery-endpoints", "", "endpoints of a running etcd or Conclave cluster that serves as the discovery service")
	flags.String("discovery-token", "", "token that identifies the new cluster at the discovery service")
	flags.String("discovery-srv", "", "DNS domain whose SRV records list the members of the new cluster")
	flags.String("discovery-srv-name", "", "suffix of the SRV service name, to distinguish clusters in one domain")
	flags.String("discovery", "", "URL of a directory at an etcd v2 discovery service")
	flags.String("discovery-user", "", "user name for --discovery-endpoints")
	flags.String("discovery-password", "", "password for --discovery-user")
	flags.String("discovery-cacert", "", "path to the CA certificates that verify the discovery service")
	flags.String("discovery-cert", "", "path to the client certificate for the discovery service")
	flags.String("discovery-key", "", "path to the private key for --discovery-cert")
	flags.Bool("discovery-insecure-skip-tls-verify", false, "do not verify the certificate of the discovery service")
	flags.Bool("discovery-insecure-transport", true, "connect without TLS to discovery endpoints that have no scheme, unless other TLS flags are set")
	for _, name := range []string{
		"discovery", "discovery-srv-name", "discovery-user", "discovery-password", "discovery-cacert", "discovery-cert", "discovery-key",
		"discovery-insecure-skip-tls-verify", "discovery-insecure-transport",
	} {
		flags.Lookup(name).Hidden = true
	}
}

// WantsTLS reports whether endpoints without a scheme use TLS.
func (d *Discovery) WantsTLS() bool {
	return !d.InsecureTransport || d.CACert != "" || d.Cert != "" || d.SkipVerify
}

// Set reports whether the nodes are to be discovered.
func (d *Discovery) Set() bool { return d.Endpoints != "" || d.URL != "" || d.SRV != "" }

func (d *Discovery) check() error {
	ways := slices.DeleteFunc([]string{d.Endpoints, d.URL, d.SRV}, func(s string) bool { return s == "" })
	switch {
	case len(ways) > 1:
		return errors.New("only one of --discovery-endpoints, --discovery and --discovery-srv can be set")
	case (d.Endpoints == "") != (d.Token == ""):
		return errors.New("--discovery-endpoints and --discovery-token must be set together")
	case (d.Cert == "") != (d.Key == ""):
		return errors.New("--discovery-cert and --discovery-key must be set together")
	}
	return nil
}
