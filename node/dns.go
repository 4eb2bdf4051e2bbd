package node

import (
	"context"
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/internal/memory"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc/dns"
)

// dnsPort serves DNS. Without URLs in the settings, it is not open and does nothing.
type dnsPort struct {
	server *dns.Server
}

// open opens the ports, which respond with SERVFAIL until attach.
func (p *dnsPort) open(ctx context.Context, opts Options, shares memory.Budget, clients *budget.Node) error {
	settings := &opts.Settings.DNS
	addresses, err := settings.Addresses()
	if err != nil || len(addresses) == 0 {
		return err
	}
	p.server = dns.New(dns.Config{
		Domain: settings.Domain, User: settings.User, TTL: settings.TTL, MaxStale: settings.MaxStale,
		CacheBytes: int(shares.DNSCache), Budget: clients, Log: opts.Log,
	})
	var opener net.ListenConfig
	if opts.Settings.SocketReusePort {
		opener.Control = reusePort
	}
	for _, address := range addresses {
		bound, err := p.server.Listen(ctx, opener, address)
		if err != nil {
			return fmt.Errorf("--listen-dns-urls: %w", explainListen(address, err))
		}
		opts.Log.Info().Str("dns_url", "udp://"+bound).Str("domain", settings.Domain).Msg("serving DNS")
	}
	return nil
}

// attach connects the ports to the running cluster.
func (p *dnsPort) attach(n *Node, registry prometheus.Registerer) {
	if p.server != nil {
		p.server.Attach(n.cluster, dns.GuardedBy(n.rights.Guard))
		registry.MustRegister(p.server.Collectors()...)
	}
}

func (p *dnsPort) close() {
	if p.server != nil {
		p.server.Close()
	}
}
