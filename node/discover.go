package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/discovery"
	"github.com/conclavehq/conclave/internal/secure"
)

// restartLookupTimeout limits how long a restart waits for DNS.
const restartLookupTimeout = 5 * time.Second

// discover finds the other nodes of a new cluster, if the settings say where, and lists them in
// InitialCluster. A node with data knows them.
func (n *Node) discover(ctx context.Context, s *config.Server) (err error) {
	dir, err := s.Dir()
	if err != nil || !s.Discovery.Set() {
		return err
	}
	d := &s.Discovery
	known, err := cluster.NodeName(dir)
	switch {
	case err != nil:
		return err
	case known != "" && d.SRV != "":
		// The first start took the name and the URL from a record, which may differ from the flags.
		lookup, cancel := context.WithTimeout(ctx, restartLookupTimeout)
		defer cancel()
		s.Name, s.InitialAdvertisePeerURLs = known, discovery.ListedURL(lookup, net.DefaultResolver, known, s.InitialAdvertisePeerURLs)
		s.InitialCluster = s.Name + "=" + s.InitialAdvertisePeerURLs
		return nil
	case known != "":
		return nil
	case d.SRV != "":
		s.InitialCluster, s.Name, s.InitialAdvertisePeerURLs, err = discovery.ByDNS(ctx, net.DefaultResolver, d.SRV, d.SRVName, s.InitialAdvertisePeerURLs)
		if err != nil {
			return fmt.Errorf("--discovery-srv: %w", err)
		}
		return nil
	}
	trust, err := secure.ForClient(secure.Files{CA: d.CACert, Cert: d.Cert, Key: d.Key},
		secure.Files{CA: "--discovery-cacert", Cert: "--discovery-cert", Key: "--discovery-key"})
	if err != nil {
		return err
	}
	trust.InsecureSkipVerify = d.SkipVerify
	self := discovery.Node{Name: s.Name, PeerURL: s.InitialAdvertisePeerURLs, Log: n.log}
	n.log.Info().Msg("asking the discovery service for the other nodes of this cluster; this waits until it answers")
	if d.URL != "" {
		transport := &http.Transport{TLSClientConfig: trust, Proxy: http.ProxyFromEnvironment}
		defer transport.CloseIdleConnections()
		s.InitialCluster, err = discovery.ByURL(ctx, &http.Client{Transport: transport}, d.URL, self)
	} else {
		s.InitialCluster, err = discovery.ByToken(ctx, discovery.Service{
			Endpoints: config.URLs(d.Endpoints), TLS: trust, WantsTLS: d.WantsTLS(), Token: d.Token, User: d.User, Password: d.Password,
		}, self)
	}
	if err != nil {
		return fmt.Errorf("discovery: %w", err)
	}
	return nil
}
