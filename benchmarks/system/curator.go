package system

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
)

// Curator is a ZooKeeper of one node with the recipes of Curator, both as Debian has them. The
// callers are in a program of Java.
type Curator struct{ foreign }

var (
	_ Installed = Curator{}
	_ Loader    = Curator{}
)

// Loader is a system whose client is not a Go program, and so makes the load itself.
type Loader interface {
	// Load has callers go through the cycle of a recipe again and again.
	Load(ctx context.Context, endpoints []string, recipe string, callers int, warmup, duration time.Duration) (measure.Result, error)
}

// classPath has the libraries of Debian's packages.
const classPath = "/usr/share/java/curator-recipes.jar:/usr/share/java/curator-framework.jar:/usr/share/java/curator-client.jar:" +
	"/usr/share/java/zookeeper.jar:/usr/share/java/zookeeper-jute.jar:/usr/share/java/guava.jar:/usr/share/java/slf4j-api.jar:" +
	"/usr/share/java/slf4j-nop.jar:/usr/share/java/netty-all.jar:/usr/share/java/metrics-core.jar:/usr/share/java/snappy-java.jar:/usr/share/java/commons-cli.jar"

//go:embed Cycles.java
var cycles []byte

// Name is "curator".
func (Curator) Name() string { return "curator" }

// Program is Java's.
func (Curator) Program() (string, error) {
	if _, err := os.Stat("/usr/share/java/curator-recipes.jar"); err != nil {
		return "", fmt.Errorf("Curator is missing; install it with `apt install default-jdk-headless zookeeper libcurator-recipes-java`")
	}
	return installed("java", "default-jdk-headless")
}

// Version has those of both libraries.
func (Curator) Version() string {
	version := func(name string) string {
		out, _ := exec.Command("dpkg-query", "--show", "--showformat=${source:Upstream-Version}", name).Output()
		return string(out)
	}
	return version("zookeeper") + " with Curator " + version("libcurator-recipes-java")
}

// Arguments start ZooKeeper with its default settings, which sync each write.
func (Curator) Arguments(self Node, _ []Node) []string {
	return []string{
		"-cp", classPath, "-Dzookeeper.admin.enableServer=false",
		"org.apache.zookeeper.server.quorum.QuorumPeerMain", settingsOf(self),
	}
}

func settingsOf(self Node) string { return self.Dir + ".cfg" }

// Prepare writes ZooKeeper's settings. The tick is that of its sample configuration.
func (Curator) Prepare(self Node) error {
	at, err := url.Parse(self.ClientURL)
	if err != nil {
		return err
	}
	return os.WriteFile(settingsOf(self), fmt.Appendf(nil, "dataDir=%s\nclientPortAddress=%s\nclientPort=%s\nmaxClientCnxns=0\ntickTime=2000\n",
		self.Dir, at.Hostname(), at.Port()), 0o600)
}

// Ready returns nil when it serves.
func (Curator) Ready(ctx context.Context, endpoint string) error {
	answer, err := ask(ctx, endpoint, "srvr")
	if err == nil && !strings.HasPrefix(answer, "Zookeeper version") {
		err = fmt.Errorf("it answers %q", answer)
	}
	return err
}

// Load implements Loader.
func (Curator) Load(ctx context.Context, endpoints []string, recipe string, callers int, warmup, duration time.Duration) (r measure.Result, err error) {
	dir, err := os.MkdirTemp("", "curator-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	source := filepath.Join(dir, "Cycles.java")
	if err := os.WriteFile(source, cycles, 0o600); err != nil {
		return r, err
	}
	cmd := exec.CommandContext(ctx, "java", "-cp", classPath, source, strings.TrimPrefix(endpoints[0], "http://"), recipe,
		fmt.Sprint(callers), fmt.Sprint(warmup.Milliseconds()), fmt.Sprint(duration.Milliseconds()))
	out, err := cmd.Output()
	if err != nil {
		if failed, ok := err.(*exec.ExitError); ok {
			return r, fmt.Errorf("%w: %s", err, failed.Stderr)
		}
		return r, err
	}
	return r, json.Unmarshal(out, &r)
}
