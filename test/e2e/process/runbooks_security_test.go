package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// afterStep has what must hold after each block of the runbooks in docs/security.md. rejected
// succeeds if a command fails with a text in its output.
var afterStep = []string{
	`rejected --user conclave --user= get greeting`,
	`conclave put greeting plain`,
	`conclave member list | grep -c 'https.*https' | grep -x 3; cp billing.pem old.pem; cp billing-key.pem old-key.pem
conclave watch --rev 1 greeting >watched 2>&1 &
until grep plain watched; do sleep 0.1; done
` + replaceCA,
	// The watch has lost all its connections since the CA was replaced.
	`rejected certificate conclave --cert old.pem --key old-key.pem get greeting
conclave put greeting rotated; until grep rotated watched; do sleep 0.1; done`,
	`rejected password conclave --user root:secret get greeting; rejected --user conclave --user= get greeting`,
	`conclave --user root:third get greeting`,
}

// replaceCA has the steps of "Replace the CA" in docs/maintenance.md for this cluster, which also has a
// revocation list. An old certificate works until the last step.
const replaceCA = `conclave cert ca --dir new
cat new/ca.pem >>ca.pem
for i in 1 2 3; do
  conclave cert node n$i 127.0.0.1 --dir new
  mv new/n$i.pem new/n$i-key.pem .
done
conclave cert client billing --dir new
mv new/billing.pem new/billing-key.pem .
conclave --cert old.pem --key old-key.pem get greeting
conclave cert revoke --dir new
mv new/ca.pem new/ca-key.pem new/revoked.pem .
conclave endpoint health
rejected certificate conclave --cert old.pem --key old-key.pem get greeting; restart 1; cp billing.pem old.pem; cp billing-key.pem old-key.pem`

// The runbooks in docs/security.md work as printed, but for the ports, on three nodes with
// authentication.
func TestSecurityRunbooks(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```bash\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != len(afterStep) {
		t.Fatalf("the page has %d steps, and the test checks %d", len(blocks), len(afterStep))
	}
	script := `port() { eval echo \$port_$1; }
rejected() { local text=$1 out; shift; if out=$("$@" 2>&1); then return 1; fi; grep -e "$text" <<<"$out"; }
`
	for i, block := range blocks {
		script += port.ReplaceAllString(block[1], "127.0.0.1:$$(port $1)") + afterStep[i] + "\n"
	}

	dir, bin := t.TempDir(), t.TempDir()
	if err := os.Symlink(launch.Conclave.Path(t), filepath.Join(bin, "conclave")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(testkit.Within(t, 4*patience), "bash", "-eux", "-o", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = dir, append(launch.Environment(), "PATH="+bin+":"+os.Getenv("PATH"))
	numbers := strings.Fields("7410 7411 7412 7420 7421 7422 7430 7431 7432")
	for i, address := range launch.Addresses(len(numbers)) {
		_, actual, _ := strings.Cut(address, ":")
		cmd.Env = append(cmd.Env, "port_"+numbers[i]+"="+actual)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the nodes; they may have ended
	}
	if err != nil {
		log, _ := os.ReadFile(filepath.Join(dir, "n1.log"))
		t.Fatalf("%v:\n%s\nn1 logged:\n%s", err, out, log)
	}
}
