package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/node/internal/discovery"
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
		return resumeSRV(ctx, s, dir, known)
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
	n.log.Info().Msg("querying the discovery service for the other nodes of this cluster; startup waits for its response")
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

// resumeSRV restores the name and the URL of a node that restarts with --discovery-srv.
func resumeSRV(ctx context.Context, s *config.Server, dir, name string) error {
	has, err := cluster.Inspect(dir)
	if err != nil {
		return err
	}
	// Unless the node was founded under its --name, the first start took the name and the URL from
	// a record, which may differ from the flags.
	if has.Founder != name || s.GivenName != name {
		ctx, cancel := context.WithTimeout(ctx, restartLookupTimeout)
		defer cancel()
		s.InitialAdvertisePeerURLs = discovery.ListedURL(ctx, net.DefaultResolver, name, s.InitialAdvertisePeerURLs)
	}
	rename(s, name)
	return nil
}

// nameFounder gives a founder the name that its data knows it by. With --discovery-srv, the
// settings have its host instead.
func nameFounder(s *config.Server, dir string) error {
	if s.Discovery.SRV == "" {
		return nil
	}
	has, err := cluster.Inspect(dir)
	if err != nil {
		return err
	}
	name := has.Founder
	if _, etcd := boltfile.Database(dir); etcd {
		name = s.GivenName
	}
	rename(s, cmp.Or(name, s.Name))
	return nil
}

// rename sets the name of a node whose data lists the other members.
func rename(s *config.Server, name string) {
	s.Name, s.InitialCluster = name, name+"="+s.InitialAdvertisePeerURLs
}
