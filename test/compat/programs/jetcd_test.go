package programs

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// testdata/Jetcd.java has the checks.
func TestJetcd(t *testing.T) {
	require(t, "mvn", "java", "javac")
	lib := t.TempDir()
	install(t, "mvn", "--batch-mode", "--quiet", "--file", "testdata/pom.xml", "dependency:copy-dependencies", "-DoutputDirectory="+lib)
	c, u := startCluster(t)
	ca, cert, key := c.ClientFiles()
	cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "--class-path", lib+"/*", "testdata/Jetcd.java",
		strings.Join(c.Endpoints(profile.EtcdPort), ","), ca, cert, key, u.Name, u.Password)
	steps, err := cmd.StdinPipe()
	testkit.Must(t, err)
	client, err := launch.Start(cmd)
	testkit.Must(t, err)
	t.Cleanup(client.Kill)

	maintain(t, c, func(step string) {
		_, err := fmt.Fprintln(steps, step)
		testkit.Must(t, err)
		awaitOutput(testkit.Within(t, 4*rig.Patience), t, client, "passed "+step)
	})
	testkit.Must(t, steps.Close())
	awaitOutput(testkit.Within(t, 2*rig.Patience), t, client, "passed the handover")
}

func awaitOutput(ctx context.Context, t *testing.T, p *launch.Process, line string) {
	t.Helper()
	for running := true; !strings.Contains(p.Output(), line); running = pause.Unless(ctx, p.Ended(), 20*time.Millisecond) {
		if !running {
			t.Fatalf("no line %q in:\n%s", line, p.Output())
		}
	}
}
