package config

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/net/dnsname"
)

// DNS has the settings of the DNS server for services and elections.
type DNS struct {
	// ListenURLs are udp URLs, comma-separated. Each serves UDP and TCP. Default: none.
	ListenURLs string `flag:"listen-dns-urls"`
	// Domain is the zone. Validate makes it lower case, without a final dot.
	Domain string `flag:"dns-domain"`
	// User is the user whose read permissions apply while authentication is enabled.
	User string `flag:"dns-user"`
	// TTL is that of records and of negative responses. Default 1s.
	TTL time.Duration `flag:"dns-ttl"`
	// MaxStale is how long a node without a quorum answers. Default 0, without a limit.
	MaxStale time.Duration `flag:"dns-max-stale"`
}

// minDNSMaxStale leaves time for an election and for the periodic check of the state's age.
const minDNSMaxStale = 2 * time.Second

func dnsFlags(flags *pflag.FlagSet, d *DNS) {
	flags.String("listen-dns-urls", "", "URLs that serve services and elections over DNS, comma-separated, such as udp://127.0.0.1:8600; each also serves TCP (default: none)")
	flags.String("dns-domain", d.Domain, "domain of the DNS names")
	flags.String("dns-user", "", "user whose read permissions select what DNS publishes while authentication is enabled; without one, it publishes nothing (default: none)")
	flags.Duration("dns-ttl", d.TTL, "TTL of DNS records and negative responses, in whole seconds, up to 1h")
	flags.Duration("dns-max-stale", 0, "time after which a node without a quorum responds to DNS queries with SERVFAIL, at least 2s; 0 for no limit")
}

// Addresses returns the host:port of each URL.
func (d *DNS) Addresses() ([]string, error) {
	var addresses []string
	for _, raw := range URLs(d.ListenURLs) {
		u, err := url.Parse(raw)
		if err != nil || u.Scheme != "udp" || u.Hostname() == "" || raw != "udp://"+u.Host {
			return nil, fmt.Errorf("--listen-dns-urls: %q is not a URL such as udp://127.0.0.1:8600, which serves both UDP and TCP", raw)
		}
		if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil {
			return nil, fmt.Errorf("--listen-dns-urls: %q has no valid port, such as udp://%s", raw, net.JoinHostPort(u.Hostname(), "8600"))
		}
		if !slices.Contains(addresses, u.Host) {
			addresses = append(addresses, u.Host)
		}
	}
	return addresses, nil
}

func (d *DNS) check() error {
	domain, err := dnsname.Domain(d.Domain)
	switch {
	case err != nil:
		return fmt.Errorf("--dns-domain %q: %w", d.Domain, err)
	case d.TTL < 0 || d.TTL > time.Hour || d.TTL%time.Second != 0:
		return fmt.Errorf("--dns-ttl %s: must be whole seconds from 0s to 1h, such as 5s", d.TTL)
	case d.MaxStale != 0 && d.MaxStale < minDNSMaxStale:
		return fmt.Errorf("--dns-max-stale %s: must be at least %s, or 0 for no limit", d.MaxStale, minDNSMaxStale)
	}
	d.Domain = domain
	_, err = d.Addresses()
	return err
}

// warnOfDNS warns of DNS settings that have no effect.
func (g *given) warnOfDNS(d *DNS) {
	urls := URLs(d.ListenURLs)
	for _, flag := range []string{"dns-domain", "dns-user", "dns-ttl", "dns-max-stale"} {
		if len(urls) == 0 && g.has(flag) {
			g.warnings = append(g.warnings, "--"+flag+" has no effect without --listen-dns-urls")
		}
	}
}
