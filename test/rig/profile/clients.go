package profile

import (
	"context"
	"strings"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Endpoints returns the URLs of all nodes on a port.
func (c *Cluster) Endpoints(port Port) []string {
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.URL(port))
	}
	return urls
}

// Addresses is Endpoints without the scheme.
func (c *Cluster) Addresses(port Port) []string {
	var addresses []string
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Address(port))
	}
	return addresses
}

// User returns [UserFor] the tasks, and creates that user on first use. An open cluster needs none.
func (c *Cluster) User(ctx context.Context, tasks ...Task) (User, error) {
	u := UserFor(tasks...)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.cfg.Open && !c.users[u.Name] {
		if err := u.Create(ctx, c.Root); err != nil {
			return User{}, err
		}
		c.users[u.Name] = true
	}
	return u, nil
}

// Dial returns a client of an existing user for all nodes on a port. The caller closes it.
func (c *Cluster) Dial(ctx context.Context, port Port, u User, opts ...conclave.Option) (*conclave.Client, error) {
	return conclave.Dial(ctx, c.Endpoints(port), append(c.DialOptions(u), opts...)...)
}

// Client returns a client with the smallest role for the tasks. It ends with the test.
func (c *Cluster) Client(t testing.TB, port Port, tasks ...Task) *conclave.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	u, err := c.User(ctx, tasks...)
	if err != nil {
		t.Fatal(err)
	}
	client, err := c.Dial(ctx, port, u)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() }) // the test may have stopped the nodes
	return client
}

// CLIEnv is [Profile.Env] with the endpoints of all nodes on a port.
func (c *Cluster) CLIEnv(port Port, u User) []string {
	return append(c.Env(u), "CONCLAVE_ENDPOINTS="+strings.Join(c.Endpoints(port), ","))
}
