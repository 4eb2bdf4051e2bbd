package conformance

import (
	"crypto/tls"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// cluster is three nodes, and how to reach them.
type cluster struct {
	urls []string
	// admin creates and deletes namespaces.
	admin *conclave.Client
	// options are root's, and env has the credentials of a driver.
	options        []conclave.Option
	env            []string
	server, client *tls.Config
	// issuer signs ID tokens for idSubject, whose user has the role of a driver.
	issuer *oidctest.Issuer
	// nodes is nil in an open cluster.
	nodes *profile.Cluster
}

func openCluster(t *testing.T) *cluster {
	p := profile.ForTest(t, profile.Config{Open: true})
	return &cluster{urls: p.Endpoints(profile.ClientPort), admin: p.Root}
}

// productionCluster gives drivers the smallest role for what they do, and endpoints on both ports.
func productionCluster(t *testing.T) (*cluster, *profile.Cluster) {
	return productionClusterOf(t, "")
}

// productionClusterOf is productionCluster with the binary of a release.
func productionClusterOf(t *testing.T, binary string) (*cluster, *profile.Cluster) {
	issuer := oidctest.Start(t)
	p := profile.ForTest(t, profile.Config{Binary: binary, Flags: []string{"--auth-issuers", issuer.Setting()}})
	user, err := p.User(t.Context(), profile.ReadKeys, profile.WriteKeys, profile.Lock, profile.ReadMutexes, profile.Campaign, profile.TakeTokens,
		profile.ReadElections, profile.Work, profile.Count, profile.Register, profile.ReadServices, profile.EnterBarriers, profile.JoinPartitions, profile.ReadPartitions)
	testkit.Must(t, err)
	testkit.Must(t, p.Root.AddUser(t.Context(), "test:"+idSubject, "", user.Name))
	c := &cluster{nodes: p, admin: p.Root, issuer: issuer, urls: p.Endpoints(profile.ClientPort), options: p.DialOptions(profile.Root()), env: p.Env(user), client: p.TLS()}
	c.urls[0] = p.Nodes[0].URL(profile.EtcdPort)
	c.server, err = p.ProxyTLS()
	testkit.Must(t, err)
	flags, err := p.ServerFlags("named-proxy", "127.0.0.1", "localhost") // a case needs a host name
	testkit.Must(t, err)
	file := func(flag string) string { return flags[slices.Index(flags, flag)+1] }
	c.server.Certificates[0], err = tls.LoadX509KeyPair(file("--cert-file"), file("--key-file"))
	testkit.Must(t, err)
	return c, p
}

func (c *cluster) dial(t *testing.T, namespace string) *conclave.Client {
	t.Helper()
	root, err := conclave.Dial(t.Context(), c.urls, append([]conclave.Option{conclave.WithNamespace(namespace)}, c.options...)...)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = root.Close() }) // its sessions end with the cluster
	return root
}
