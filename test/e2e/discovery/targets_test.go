package discovery

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// targets requests /sd/prometheus from the first node, and returns the status and the targets. A user
// without a password presents a certificate.
func (c *cluster) targets(port profile.Port, user profile.User, query string) string {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.Nodes[0].URL(port)+"/sd/prometheus?"+query, nil)
	testkit.Must(c.t, err)
	config := c.TLS()
	if user.Password != "" {
		req.SetBasicAuth(user.Name, user.Password)
	} else if user.Name != "" {
		config, err = c.UserTLS(user)
		testkit.Must(c.t, err)
	}
	client := http.Client{Timeout: launch.Patience, Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}}
	defer client.CloseIdleConnections()
	response, err := client.Do(req)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Sprint(response.StatusCode)
	}
	var groups []struct{ Targets []string }
	testkit.Must(c.t, json.NewDecoder(response.Body).Decode(&groups))
	var all []string
	for _, group := range groups {
		all = append(all, group.Targets...)
	}
	return "200 " + sorted(all)
}

func TestPrometheusTargets(t *testing.T) {
	t.Parallel()
	c, ctx := &cluster{Cluster: profile.ForTest(t, profile.Config{}), t: t}, t.Context()
	_, err := c.Root.CreateNamespace(ctx, "eu")
	testkit.Must(t, err)
	s := c.session("default")
	c.register(s, "web", "a:1")
	testkit.Must(t, c.register(s, "web", "drained:1").Drain(ctx))
	c.register(s, "db", "secret:1")
	c.register(c.session("eu"), "web", "eu:1")
	root, web := profile.Root(), profile.NamedUser("web")
	permission := conclave.Permission{Namespace: "default", Thing: "service", Name: "web", Rights: []string{"read"}}
	testkit.Must(t, c.Root.GrantPermission(ctx, "web", permission))
	testkit.Must(t, c.Root.AddUser(ctx, web.Name, web.Password, "web"))

	want := func(user profile.User, query, want string) {
		t.Helper()
		for _, port := range profile.Ports() {
			if got := c.targets(port, user, query); got != want {
				t.Errorf("%q as %q on the %s port: got %q, want %q", query, user.Name, port, got, want)
			}
		}
	}
	want(web, "service=web", "200 a:1")
	want(profile.User{Name: "web"}, "", "200 a:1")
	want(web, "service=web&all=true", "200 a:1 drained:1")
	want(web, "", "200 a:1")
	want(web, "service=db", "403")
	want(web, "service=web&namespace=eu", "403")
	want(root, "", "200 a:1 secret:1")
	want(root, "namespace=eu", "200 eu:1")
	want(root, "service=missing", "200 ")
	want(root, "namespace=missing", "404")
	want(profile.User{}, "", "401")
	want(profile.User{}, "namespace=missing", "401")
	want(profile.User{Name: "web", Password: "wrong"}, "service=web", "401")
	for _, query := range []string{"services=web", "service=", "service=a&service=b", "all=yes", "service=%zz", "service=%ff", "namespace=A"} {
		want(root, query, "400")
	}

	// Promise A2
	testkit.Must(t, c.Root.RevokePermission(ctx, "web", permission))
	want(web, "service=web", "403")
	want(web, "", "200 ")
	testkit.Must(t, c.Root.GrantPermission(ctx, "web", permission))
	want(web, "service=web", "200 a:1")

	c.loseQuorum()
	awaitText(t, "targets without a quorum", "200 a:1", func() string { return c.targets(profile.ClientPort, web, "service=web") })
	want(web, "", "200 a:1")
	want(root, "service=missing", "503")
	want(web, "service=db", "503") // a denial needs the latest permissions
	want(profile.User{}, "service=web", "503")
}
