package rights

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Promise A1: the calls that need no quorum still need a user.
func TestWrongCredentialsWithoutAQuorum(t *testing.T) {
	// The etcd namespace does not exist, so the survivor cannot even look it up.
	ctx, c := slow(t), profile.ForTest(t, profile.Config{Flags: []string{"--etcd-namespace", "later"}})
	reader := testkit.Value(c.User(ctx, profile.ReadKeys))(t)
	survivor := c.Nodes[0]
	status := func(client *http.Client, method, path, password string) int {
		req := testkit.Value(http.NewRequestWithContext(ctx, method, survivor.ClientURL+path, strings.NewReader("{}")))(t)
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Connect-Timeout-Ms", "500")
		if password != "" {
			req.SetBasicAuth("root", password)
		}
		defer client.CloseIdleConnections()
		res := testkit.Value(client.Do(req))(t)
		testkit.Must(t, res.Body.Close())
		return res.StatusCode
	}
	const getStatus = "/conclave.v1.ClusterService/GetStatus"
	user := &http.Client{Transport: &http.Transport{TLSClientConfig: testkit.Value(c.UserTLS(reader))(t)}}
	nobody := &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLS()}}
	testkit.Until(t, launch.Patience, "the survivor to know the user", func() bool { return status(user, http.MethodPost, getStatus, "") == http.StatusOK })
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()

	if got := status(user, http.MethodPost, getStatus, ""); got != http.StatusOK {
		t.Errorf("a user got status %d", got)
	}
	for path, method := range map[string]string{getStatus: http.MethodPost, "/v2/members": http.MethodGet} {
		if got := status(nobody, method, path, "wrong"); got == http.StatusOK || got == http.StatusNotFound {
			t.Errorf("%s: a wrong password got status %d", path, got)
		}
	}
}

// The node cannot authenticate anyone yet, but it responds, and the advice is to start the others.
func TestStatusOfTheFirstNodeWithAuthRequired(t *testing.T) {
	ctx, c := slow(t), profile.Prepare(t, profile.Config{Flags: []string{"--auth-required"}})
	first := c.Nodes[0]
	testkit.Must(t, first.Start())
	testkit.Until(t, launch.Patience, "the advice to restore the quorum", func() bool {
		cmd := exec.CommandContext(ctx, first.Binary, "endpoint", "status", "--endpoints", first.ClientURL)
		cmd.Env = append(launch.Environment(), c.Env(profile.Root())...)
		out, err := cmd.CombinedOutput()
		return err != nil && strings.Contains(string(out), "start the other nodes")
	})
}
