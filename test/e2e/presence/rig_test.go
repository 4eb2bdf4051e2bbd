package presence

import (
	"context"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// mutex is the name of each test's lock.
const mutex = "m"

// rig is one test's cluster.
type rig struct {
	*profile.Cluster
	t    *testing.T
	ctx  context.Context
	port profile.Port
}

// newRig makes the test parallel.
func newRig(t *testing.T, cfg profile.Config) *rig {
	t.Parallel()
	return &rig{Cluster: profile.ForTest(t, cfg), t: t, ctx: testkit.Within(t, 2*launch.Patience), port: profile.ClientPort}
}

// session opens a session that may lock, and whose TTL outlasts the test.
func (r *rig) session() *conclave.Session {
	r.t.Helper()
	return testkit.Value(r.Client(r.t, r.port, profile.Lock).NewSession(r.ctx, conclave.WithTTL(time.Hour)))(r.t)
}

// cli returns the output of a command that root runs, also if it fails.
func (r *rig) cli(args ...string) string {
	cmd := exec.CommandContext(r.ctx, launch.Conclave.Path(r.t), args...)
	cmd.Env = r.CLIEnv(r.port, profile.Root())
	out, err := cmd.CombinedOutput()
	r.t.Logf("%v: %s%v", args, out, err)
	return string(out)
}

// request sends an HTTP request to the first node, and returns the body of its successful response.
func (r *rig) request(user profile.User, method, path, body string) string {
	r.t.Helper()
	req := testkit.Value(http.NewRequestWithContext(r.ctx, method, r.Nodes[0].URL(r.port)+path, strings.NewReader(body)))(r.t)
	req.Header.Set("Content-Type", "application/json")
	req.SetBasicAuth(user.Name, user.Password)
	res := testkit.Value((&http.Transport{TLSClientConfig: r.TLS(), DisableKeepAlives: true}).RoundTrip(req))(r.t)
	defer res.Body.Close()
	text := testkit.Value(io.ReadAll(res.Body))(r.t)
	if res.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: %s: %s", path, res.Status, text)
	}
	return string(text)
}

func (r *rig) awaitMetric(line string) {
	r.t.Helper()
	testkit.Until(r.t, launch.Patience, line, func() bool {
		return strings.Contains(r.request(profile.Root(), http.MethodGet, "/metrics", ""), line+"\n")
	})
}
