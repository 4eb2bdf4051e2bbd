package node

import (
	"context"
	"net"
	"slices"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/openports"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// openPorts has the ports of a node that other machines can reach without a certificate.
type openPorts struct {
	*peerv1.OpenPorts
	// required is --auth-required.
	required bool
	// anyClient is set if a client on another machine needs no certificate.
	anyClient bool
}

func findOpenPorts(s *config.Server, clients, peers []socket) openPorts {
	certificates := needsCertificates(s)
	open := unauthenticated(clients, certificates)
	dns := slices.DeleteFunc(config.URLs(s.DNS.ListenURLs), func(url string) bool { return !config.Remote(url) })
	ports := &peerv1.OpenPorts{
		Policy:       s.OpenPorts,
		ClientUrls:   slices.Concat(open, dns),
		PeerUrls:     unauthenticated(peers, !s.TLS.PeerAutoTLS || secretToken(s.InitialClusterToken)),
		Certificates: certificates,
	}
	return openPorts{ports, s.Auth.AuthRequired, open != nil}
}

// needsCertificates reports whether the https ports admit only clients with a certificate.
func needsCertificates(s *config.Server) bool {
	return (s.TLS.ClientCertAuth || s.TLS.TrustedCAFile != "") && !s.TLS.ClientCertOptional
}

// unauthenticated returns the URLs on the network that have no TLS, or whose TLS does not verify the caller.
func unauthenticated(sockets []socket, verifies bool) (urls []string) {
	for _, s := range sockets {
		if s.TLS = s.TLS && !verifies; s.onNetwork() {
			urls = append(urls, served([]socket{s})...)
		}
	}
	return urls
}

// onNetwork reports whether other machines can reach a port.
func (s socket) onNetwork() bool {
	address, ok := s.Addr().(*net.TCPAddr)
	return !s.Unix && (!ok || !address.IP.IsLoopback())
}

// check returns an error if the ports must not be open. enabled is whether the cluster has authentication.
func (p openPorts) check(enabled bool) error {
	return openports.Check(p.OpenPorts, enabled || p.required)
}

// checkSettings is check before the node has read its data. It gives a node that may have
// authentication the benefit of the doubt for its client ports.
func (p openPorts) checkSettings(s *config.Server) error {
	if !p.needsAuthentication() {
		return p.check(false)
	}
	dir, err := s.Dir()
	if err != nil {
		return err
	}
	has, err := cluster.Inspect(dir)
	if err != nil {
		return err
	}
	empty := !has.Member && !founding(dir) && s.InitialClusterState != "existing"
	return p.check(!empty && p.PeerUrls == nil)
}

// needsAuthentication reports whether the node may serve clients only while the cluster has authentication.
func (p openPorts) needsAuthentication() bool {
	return len(p.ClientUrls) > 0 && p.check(false) != nil
}

// dependsOnCluster reports whether enabling or disabling authentication changes the result of check.
func (p openPorts) dependsOnCluster() bool { return (p.check(true) == nil) != (p.check(false) == nil) }

// checkOpenPorts reports whether the node may serve, and ends it if that changes. A node that was down or
// runs an older version cannot object to such a change.
func (n *Node) checkOpenPorts(ctx context.Context) bool {
	if !n.open.dependsOnCluster() {
		return true
	}
	check := func() (changed <-chan struct{}) {
		enabled, changed, err := n.rights.AwaitEnabled(ctx)
		if err != nil {
			return nil
		}
		if err := n.open.check(enabled); err != nil {
			n.fail(err)
			return nil
		}
		return changed
	}
	changed := check()
	n.serving.Go(func() {
		for next := changed; next != nil; next = check() {
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
	})
	return changed != nil
}
