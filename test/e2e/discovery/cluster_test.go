// Package discovery tests docs/discovery.md against three nodes in the production profile.
package discovery

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// awaitText waits until get returns a text.
func awaitText(t *testing.T, what, want string, get func() string) {
	t.Helper()
	began, got := time.Now(), ""
	if !testkit.Poll(launch.Patience, func() bool { got = get(); return got == want }) {
		t.Fatalf("%s: got %q, want %q", what, got, want)
	}
	if took := time.Since(began); took > time.Second {
		t.Logf("%s: %s", what, took.Round(time.Second/10))
	}
}

// sorted returns the distinct items as one line.
func sorted(items []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(items))), " ")
}

// printed returns the one code block of the manual that has a language and contains a text. Replacements
// are pairs of an old text, which must occur, and a new one.
func printed(t *testing.T, language, text string, replacements ...string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/discovery.md")
	testkit.Must(t, err)
	blocks := regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	blocks = slices.DeleteFunc(blocks, func(block []string) bool { return !strings.Contains(block[1], text) })
	if len(blocks) != 1 {
		t.Fatalf("the manual has %d %s blocks with %q", len(blocks), language, text)
	}
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(blocks[0][1], pair[0]) {
			t.Fatalf("the manual's %s block has no %q", language, pair[0])
		}
	}
	return strings.NewReplacer(replacements...).Replace(blocks[0][1])
}

// cluster is the production profile with DNS on every node.
type cluster struct {
	*profile.Cluster
	t *testing.T
	// dns has the DNS address of each node.
	dns []string
}

// startCluster starts nodes whose --dns-user does not exist yet.
func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dns: launch.Addresses(profile.Nodes)}
	c.Cluster = profile.ForTest(t, profile.Config{NodeFlags: func(node int) []string {
		return []string{"--listen-dns-urls", "udp://" + c.dns[node], "--dns-user", "dns"}
	}})
	return c
}

// command returns a command of the CLI.
func (c *cluster) command(user profile.User, args ...string) *exec.Cmd {
	cmd := exec.Command(c.Nodes[0].Binary, args...)
	cmd.Env = append(launch.Environment(), c.CLIEnv(profile.ClientPort, user)...)
	return cmd
}

// addDNSUser runs the manual's commands.
func (c *cluster) addDNSUser() {
	for line := range strings.Lines(printed(c.t, "sh", "conclave user add dns")) {
		if out, err := c.command(profile.Root(), strings.Fields(strings.ReplaceAll(line, "'", ""))[1:]...).CombinedOutput(); err != nil {
			c.t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// client returns a client of root that uses only the first node, which has therefore applied the
// changes to users and namespaces that the client makes.
func (c *cluster) client(namespace string) *conclave.Client {
	client, err := conclave.Dial(c.t.Context(), []string{c.Nodes[0].URL(profile.ClientPort)},
		append(c.DialOptions(profile.Root()), conclave.WithNamespace(namespace))...)
	testkit.Must(c.t, err)
	c.t.Cleanup(func() { _ = client.Close() }) // the nodes may be down
	return client
}

// session returns a session that outlives the test's outages.
func (c *cluster) session(namespace string) *conclave.Session {
	s, err := c.client(namespace).NewSession(c.t.Context(), conclave.WithTTL(time.Hour))
	testkit.Must(c.t, err)
	return s
}

func (c *cluster) register(s *conclave.Session, service, address string) *conclave.Registration {
	r, err := s.Register(c.t.Context(), conclave.Instance{Service: service, ID: address, Address: address})
	testkit.Must(c.t, err)
	return r
}

// loseQuorum kills all nodes but the first.
func (c *cluster) loseQuorum() {
	for _, n := range c.Nodes[1:] {
		n.Kill()
	}
}

// lookUp returns the addresses of a name under conclave at a node, or the response code, or an error.
func (c *cluster) lookUp(node int, name string) string {
	client := dns.Client{Timeout: 10 * time.Second}
	response, _, err := client.Exchange(new(dns.Msg).SetQuestion(name+".conclave.", dns.TypeA), c.dns[node])
	if err != nil {
		return err.Error()
	}
	if response.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[response.Rcode]
	}
	var ips []string
	for _, record := range response.Answer {
		ips = append(ips, record.(*dns.A).A.String())
	}
	return sorted(ips)
}

// await waits until some nodes, or else all, have a result for a name.
func (c *cluster) await(name, want string, nodes ...int) {
	c.t.Helper()
	if nodes == nil {
		nodes = []int{0, 1, 2}
	}
	for _, node := range nodes {
		awaitText(c.t, fmt.Sprint(name, " at node ", node), want, func() string { return c.lookUp(node, name) })
	}
}

// want checks the next response of the first node.
func (c *cluster) want(name, want string) {
	c.t.Helper()
	if got := c.lookUp(0, name); got != want {
		c.t.Errorf("%s: got %q, want %q", name, got, want)
	}
}
