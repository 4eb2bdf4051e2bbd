package conformance

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// The README's program runs as it stands. Only the node's port is not the default.
func TestReadmeProgram(t *testing.T) {
	testtier.Slow(t)
	blocks := blocksOf(t, manual.Version{Root: checkout}, "readme", "README.md", "go")
	if len(blocks) != 1 {
		t.Fatalf("the README has %d blocks of Go, and the test runs one", len(blocks))
	}
	program := installation{dir: t.TempDir()}
	program.write(t, "main.go", blocks[0].text)
	testkit.Must(t, run(launch.Go(checkout, "build", "-o", program.dir, filepath.Join(program.dir, "main.go"))))
	program.command = func(string) []string { return []string{filepath.Join(program.dir, "main")} }
	c := openCluster(t)
	namespace := newNamespace(t, c)
	blocks[0].run(t, program.inNamespace(c, namespace, "readme"))
	if kv, err := c.dial(t, namespace).Get(t.Context(), "invoice/42/state"); err != nil || kv.String() != "sent" {
		t.Errorf("the key is %v: %v", kv, err)
	}
}

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```")
	// fileName matches the comment with which a file of a start page begins. The tests in Go and Java have none.
	fileName = regexp.MustCompile(`^(?://|#|<!--) (\S+)`)
	// printing matches a command of a start page that says what it prints.
	printing = regexp.MustCompile(`# prints "(.+)"(, and keeps running)?\n$`)
)

// A reader follows each page in docs/start from top to bottom, with a clone of the checkout's last commit.
// The test only replaces the node of the first block, which needs a build and the default port.
func TestStartPages(t *testing.T) {
	testtier.Full(t)
	cache := testkit.Value(os.UserCacheDir())(t)
	c := openCluster(t)
	for _, language := range []string{"go", "python", "typescript", "java"} {
		t.Run(language, func(t *testing.T) {
			page := string(testkit.Value(os.ReadFile(filepath.Join(checkout, "docs/start", language+".md")))(t))
			if words := len(strings.Fields(page)); words > 1500 {
				t.Errorf("the page has %d words", words)
			}
			if language == "go" {
				page += "```sh\ngo mod tidy\ngo test ./lock # prints \"ok\"\n```\n" // the page says this in words
			}
			dir, blocks := t.TempDir(), fencedBlock.FindAllStringSubmatch(page, -1)
			namespace := newNamespace(t, c)
			env := []string{
				"CONCLAVE_ENDPOINTS=" + strings.Join(c.urls, ","), "CONCLAVE_NAMESPACE=" + namespace, "PYTHONUNBUFFERED=1",
				"npm_config_prefer_offline=true", "npm_config_audit=false", "npm_config_fund=false",
				"MAVEN_OPTS=-XX:TieredStopAtLevel=1 -Dmaven.repo.local=" + filepath.Join(cache, "conclave/maven"),
			}
			clone, _, _ := strings.Cut(blocks[0][2], "\n")
			followInstallPage(t, dir, clone+"\nmkdir conclave/bin\nln -s \"$BINARY\" conclave/bin/conclave", "BINARY="+launch.Conclave.Path(t))
			followInstallPage(t, dir, blocks[1][2], env...)

			app, checked := installation{dir: filepath.Join(dir, "app"), env: env}, 0
			var running []func()
			for _, block := range blocks[2:] {
				if block[1] != "sh" {
					name := map[string]string{"go": "lock/main_test.go", "java": "src/test/java/InvoiceTest.java"}[language]
					if comment := fileName.FindStringSubmatch(block[2]); comment != nil {
						name = comment[1]
					}
					testkit.Must(t, os.MkdirAll(filepath.Join(app.dir, filepath.Dir(name)), 0o700))
					app.write(t, name, block[2])
					continue
				}
				for command := range strings.Lines(block[2]) {
					want := printing.FindStringSubmatch(command)
					if want != nil {
						checked++
					}
					if want != nil && want[2] != "" {
						running = append(running, app.keepRunning(t, command, want[1]))
					} else if out := followInstallPage(t, app.dir, command, env...); want != nil && !strings.Contains(out, want[1]) {
						t.Fatalf("%s%s", command, out)
					}
				}
			}
			for _, interrupt := range running {
				interrupt()
			}
			for lease, err := range c.dial(t, namespace).Leases(t.Context()) {
				t.Errorf("a session has outlasted Ctrl-C, so a successor would wait for its TTL: %v, %v", lease, err)
			}
			if checked != 6 {
				t.Errorf("%d commands say what they print, want a server, a call, a lock, a leader, a job and a test", checked)
			}
			if language == "typescript" { // tsx checks no types
				testkit.Must(t, compile(t, app.dir, append(testkit.Value(filepath.Glob(filepath.Join(app.dir, "*.ts")))(t), "--noEmit")...))
			}
		})
	}
}

// keepRunning starts a command, and waits until it has printed want. It returns a function that stops it with Ctrl-C.
func (i installation) keepRunning(t *testing.T, command, want string) (interrupt func()) {
	cmd := commandIn(i.dir, "bash", "-c", command)()
	cmd.Env, cmd.SysProcAttr = slices.Concat(launch.Environment(), i.env), &syscall.SysProcAttr{Setpgid: true}
	p := testkit.Value(launch.Start(cmd))(t)
	interrupt = sync.OnceFunc(func() {
		if err := syscall.Kill(-p.PID(), syscall.SIGINT); err != nil {
			t.Errorf("%sit has not kept running: %v\n%s", command, err, p.Output())
		}
		select {
		case <-p.Ended():
		case <-time.After(launch.Patience):
			t.Errorf("%sCtrl-C has not stopped it:\n%s", command, p.Output())
			testkit.Must(t, syscall.Kill(-p.PID(), syscall.SIGKILL))
		}
	})
	t.Cleanup(interrupt)
	for ctx := testkit.Within(t, 5*time.Minute); !strings.Contains(p.Output(), want); { // it may compile first
		if !p.Runs() || !pause.For(ctx, 20*time.Millisecond) {
			t.Fatalf("%s%s", command, p.Output())
		}
	}
	return interrupt
}
