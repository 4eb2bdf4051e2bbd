package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// typed stands for `conclave` while a page is followed. Its servers write their logs to files
// named after their process; all other commands wait until $NODES servers are ready, as a
// person would.
const typed = `#!/bin/sh
case "$1" in
server)
	exec "$PROGRAM" "$@" > "$LOGS/$$" 2>&1 ;;
cert)
	exec "$PROGRAM" "$@" ;;
esac
until [ "$(grep -ls 'ready to serve client requests' "$LOGS"/* | wc -l)" -eq "$NODES" ]; do
	sleep 0.1
done
exec "$PROGRAM" "$@"
`

// The commands in docs/security.md work as they are, but for the ports.
func TestSecurityPage(t *testing.T) {
	t.Parallel()
	for i, block := range pageBlocks(t, "sh") {
		nodes := []int{1, 3}[i]
		t.Run(strconv.Itoa(nodes)+" nodes", func(t *testing.T) {
			t.Parallel()
			follow(t, block, nodes)
		})
	}
}

// port finds the ports of addresses on a page.
var port = regexp.MustCompile(`127\.0\.0\.1:(74[0-9{}$i]+)`)

// follow runs commands of a page in an empty directory, and reads what they wrote.
func follow(t *testing.T, commands string, nodes int) {
	dir, logs := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(logs, "..", "conclave"), []byte(typed), 0o700); err != nil {
		t.Fatal(err)
	}
	env := append(launch.Environment(), "PATH="+filepath.Dir(logs)+":"+os.Getenv("PATH"),
		"PROGRAM="+launch.Conclave.Path(t), "LOGS="+logs, "NODES="+strconv.Itoa(nodes))
	free := launch.Addresses(8)
	for i, number := range []string{"7400", "7401", "7410", "7411", "7420", "7421", "7430", "7431"} {
		_, actual, _ := strings.Cut(free[i], ":")
		env = append(env, "port_"+number+"="+actual)
	}
	// Where the page does not say, the ports are the default ones.
	env = append(env, "CONCLAVE_LISTEN_CLIENT_URLS=https://"+free[0], "CONCLAVE_LISTEN_PEER_URLS=http://"+free[1], "CONCLAVE_ENDPOINTS=https://"+free[0])

	script := "port() { eval echo \\$port_$1; }\n" + port.ReplaceAllString(commands, "127.0.0.1:$$(port $1)")
	cmd := exec.CommandContext(testkit.Within(t, patience), "sh", "-eu", "-c", script)
	cmd.Dir, cmd.Env = dir, env
	t.Cleanup(func() { endServers(t, logs) })
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "OK\n") || strings.Contains(string(out), "false") {
		t.Fatalf("%v:\n%s", err, out)
	}
}

// endServers ends the processes that logs are named after.
func endServers(t *testing.T, logs string) {
	files, err := os.ReadDir(logs)
	if err != nil {
		t.Error(err)
	}
	for _, file := range files {
		if pid, err := strconv.Atoi(file.Name()); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
		if text, err := os.ReadFile(filepath.Join(logs, file.Name())); err == nil && t.Failed() {
			t.Logf("%s", text)
		}
	}
}
