package discovery

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// DNS shows what its user may read, in the current namespace of a name.
func TestDNSPermissionsAndNamespaces(t *testing.T) {
	t.Parallel()
	c, ctx := startCluster(t), t.Context()
	root, s := c.client("default"), c.session("default")
	c.register(s, "web", "10.0.0.1:80")
	_, err := s.Election("db").Campaign(ctx, "10.0.0.2:5432")
	testkit.Must(t, err)
	c.await("web.service", "NXDOMAIN")
	awaitText(t, "a warning about the missing user", "true", func() string {
		return fmt.Sprint(strings.Contains(c.Nodes[0].Output(), "the user in --dns-user does not exist"))
	})
	c.addDNSUser()
	c.await("web.service", "10.0.0.1")
	c.await("db.election", "10.0.0.2")

	// Promise A2
	services := conclave.Permission{Thing: "service", Rights: []string{"read"}}
	for range 5 {
		testkit.Must(t, root.RevokePermission(ctx, "dns", services))
		c.want("web.service", "NXDOMAIN")
		c.want("db.election", "10.0.0.2")
		c.await("web.service", "NXDOMAIN")
		testkit.Must(t, root.GrantPermission(ctx, "dns", services))
		c.await("web.service", "10.0.0.1")
	}

	_, err = root.CreateNamespace(ctx, "eu")
	testkit.Must(t, err)
	c.register(c.session("eu"), "web", "10.0.1.1:80")
	c.await("web.service.eu", "10.0.1.1")
	var backup bytes.Buffer
	testkit.Must(t, c.client("eu").BackupNamespace(ctx, &backup, 0, nil))
	recreate := func() {
		testkit.Must(t, root.DeleteNamespace(ctx, "eu"))
		c.want("web.service.eu", "NXDOMAIN")
		_, err = root.CreateNamespace(ctx, "eu")
		testkit.Must(t, err)
		c.await("web.service.eu", "NXDOMAIN")
	}
	recreate()
	_, err = c.client("eu").RestoreNamespace(ctx, &backup, 1000)
	testkit.Must(t, err)
	c.register(c.session("eu"), "web", "10.0.1.2:80")
	c.await("web.service.eu", "10.0.1.2") // a restore releases instances

	// A permission for a namespace does not apply to its successor.
	testkit.Must(t, root.RevokePermission(ctx, "dns", services))
	services.Namespace = "eu"
	testkit.Must(t, root.GrantPermission(ctx, "dns", services))
	c.await("web.service.eu", "10.0.1.2")
	c.want("web.service", "NXDOMAIN")
	recreate()
	c.register(c.session("eu"), "web", "10.0.1.3:80")
	c.want("web.service.eu", "NXDOMAIN")

	testkit.Must(t, root.DeleteUser(ctx, "dns"))
	c.want("db.election", "NXDOMAIN")
	testkit.Must(t, root.DisableAuth(ctx))
	c.await("web.service.eu", "10.0.1.3")
}

func TestDNSWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.addDNSUser()
	s, first := c.session("default"), c.Nodes[0]
	c.register(s, "web", "10.0.0.1:80")
	c.register(s, "cold", "10.0.0.2:80")
	user, err := c.User(t.Context(), profile.Register)
	testkit.Must(t, err)
	// cat runs until its input is closed.
	cmd := c.command(user, "service", "register", "kept", "10.0.0.4:80", "--ttl", "3s", "--check-command", "true", "--", "cat")
	input, err := cmd.StdinPipe()
	testkit.Must(t, err)
	kept, err := launch.Start(cmd)
	testkit.Must(t, err)
	t.Cleanup(kept.Kill)
	c.await("kept.service", "10.0.0.4")
	c.await("web.service", "10.0.0.1")

	c.loseQuorum()
	c.await("db.election", "SERVFAIL", 0)
	c.want("web.service", "10.0.0.1")
	c.want("cold.service", "10.0.0.2")
	c.want("missing.service", "NXDOMAIN")

	// After a crash, the node never reports an existing service as missing.
	first.Kill()
	testkit.Must(t, first.Start())
	awaitText(t, "the restarted node", "10.0.0.1", func() string {
		got := c.lookUp(0, "web.service")
		if got == "NXDOMAIN" || got == "" {
			t.Fatalf("the restarted node responded with %q", got)
		}
		return got
	})
	c.want("missing.service", "SERVFAIL")
	awaitText(t, "Prometheus' targets", "200 10.0.0.1:80", func() string { return c.targets(profile.ClientPort, profile.Root(), "service=web") })

	awaitText(t, "the loss of the session", "true", func() string { return fmt.Sprint(strings.Contains(kept.Output(), "registering again")) })
	lost := len(kept.Output())

	testkit.Must(t, first.Stop())
	first.Flags = append(first.Flags, "--dns-max-stale", "2s")
	testkit.Must(t, first.Start())
	c.await("web.service", "SERVFAIL", 0)
	testkit.Must(t, c.Nodes[1].Start())
	c.await("web.service", "10.0.0.1", 0, 1)
	c.await("missing.service", "NXDOMAIN", 0, 1)

	// A program survives an outage that exceeds its TTL.
	awaitText(t, "the new registration", "true", func() string { return fmt.Sprint(strings.Contains(kept.Output()[lost:], "registered again")) })
	c.await("kept.service", "10.0.0.4", 0)
	testkit.Must(t, input.Close())
	if code, err := kept.Wait(); code != 0 || err != nil {
		t.Errorf("the program ended with %d, %v:\n%s", code, err, kept.Output())
	}
	c.await("kept.service", "NXDOMAIN", 0)

	c.Nodes[1].Kill()
	c.await("web.service", "SERVFAIL", 0)
}
