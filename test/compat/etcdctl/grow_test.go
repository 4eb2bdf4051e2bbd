package etcdctl

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// The tutorials grow and shrink a cluster with etcdctl: the new node is started with the lines
// that `member add` prints. It votes, or is a learner until it is promoted.
func TestMembersComeAndGo(t *testing.T) {
	rig.Etcdctl.Path(t) // builds it before any timeout starts
	rig.Each(t, func(t *testing.T, kind rig.Program) {
		c := rig.Start(t, kind, 1)
		first := c.Nodes[0]
		etcdctl(t, first, "put", "color", "blue")

		second := join(t, c, "n2", "--learner")
		waitFor(t, first, "member list", ", started, n2, ", ", true")
		testkit.Eventually(t, rig.Patience, func(ctx context.Context) error {
			_, err := try(ctx, t, first, "member", "promote", idOf(t, first, "n2"))
			return err
		})
		third := join(t, c, "n3")
		waitFor(t, first, "member list", ", started, n3, ", ", false")
		waitFor(t, third, "endpoint status -w fields", `"IsLearner" : false`)
		etcdctl(t, third, "put", "color", "green")

		// Two of three are a majority, and the first one can go.
		second.Kill()
		testkit.Eventually(t, rig.Patience, func(ctx context.Context) error { return failed(try(ctx, t, third, "put", "color", "red")) })
		testkit.Must(t, second.Start())
		testkit.Must(t, second.WaitReady())
		testkit.Eventually(t, rig.Patience, func(ctx context.Context) error {
			return failed(try(ctx, t, third, "member", "remove", idOf(t, third, "n1")))
		})
		testkit.Eventually(t, rig.Patience, func(ctx context.Context) error {
			out, err := try(ctx, t, second, "get", "color", "--print-value-only")
			if strings.TrimSpace(out) != "red" {
				return fmt.Errorf("color is %q, %v", out, err)
			}
			return nil
		})
		if out := etcdctl(t, third, "member", "list"); strings.Count(out, "\n") != 2 {
			t.Errorf("members: %s", out)
		}
	})
}

// join adds a node and starts it with the lines that etcdctl prints.
func join(t *testing.T, c *profile.Cluster, name string, flags ...string) *profile.Node {
	t.Helper()
	n := testkit.Value(c.Add())(t)
	n.Name = "" // the variables that etcdctl prints have it
	var out string
	testkit.Eventually(t, rig.Patience, func(ctx context.Context) (err error) { // etcd wants all members to be healthy for a while
		out, err = try(ctx, t, c.Nodes[0], slices.Concat([]string{"member", "add", name, "--peer-urls=" + n.PeerURL}, flags)...)
		return err
	})
	for _, line := range strings.Split(out, "\n") {
		if strings.HasPrefix(line, "ETCD_") {
			n.Env = append(n.Env, strings.ReplaceAll(line, `"`, ""))
		}
	}
	if len(n.Env) != 4 {
		t.Fatalf("member add printed %s", out)
	}
	testkit.Must(t, n.Start())
	testkit.Must(t, n.WaitReady())
	return n
}

func idOf(t *testing.T, at *profile.Node, name string) string {
	t.Helper()
	for _, line := range strings.Split(etcdctl(t, at, "member", "list"), "\n") {
		if fields := strings.Split(line, ", "); len(fields) > 2 && fields[2] == name {
			return fields[0]
		}
	}
	t.Fatalf("there is no member %s", name)
	return ""
}

// waitFor waits until a line of the output of etcdctl has all parts.
func waitFor(t *testing.T, at *profile.Node, command string, parts ...string) {
	t.Helper()
	testkit.Eventually(t, rig.Patience, func(ctx context.Context) error {
		out, err := try(ctx, t, at, strings.Fields(command)...)
		for _, line := range strings.Split(out, "\n") {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return nil
			}
		}
		return fmt.Errorf("%s: %v\n%s", command, err, out)
	})
}

func etcdctl(t *testing.T, at *profile.Node, args ...string) string {
	t.Helper()
	out, err := try(testkit.Within(t, rig.Patience), t, at, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// try runs etcdctl against a node and returns its output.
func try(ctx context.Context, t *testing.T, at *profile.Node, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, rig.Etcdctl.Path(t), args...)
	cmd.Env = append(launch.Environment(), "ETCDCTL_ENDPOINTS="+at.Address(profile.EtcdPort))
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("etcdctl %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func failed(_ string, err error) error { return err }
