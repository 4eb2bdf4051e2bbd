package database

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const (
	goDriver launch.Program = "github.com/conclavehq/conclave/test/clients/database/godriver"
	// python is the interpreter for which Debian installs the drivers.
	python        = "/usr/bin/python3"
	typescriptDir = "../../../clients/typescript"

	// longTTL outlasts every test, also on a loaded machine.
	longTTL = 2 * time.Minute
)

// driver is a client with a database driver. The first word of style names that driver.
type driver struct {
	language, style string
	server          *server
}

func (d driver) String() string { return strings.ReplaceAll(d.language+" "+d.style, " ", "-") }

// pooled reports whether the fence takes its connection from a pool.
func (d driver) pooled() bool { return d.language == "go" || strings.HasSuffix(d.style, " pool") }

var findPythonDrivers = sync.OnceValue(func() error {
	return run(exec.Command(python, "-c", "import aiomysql, asyncpg, MySQLdb, psycopg, psycopg2, psycopg_pool, pymysql"))
})

var buildTypeScript = sync.OnceValue(func() error {
	// The output has a directory of its own, because other tests build the client at the same time.
	return run(exec.Command(typescriptDir+"/node_modules/.bin/tsc", "--noCheck", "-p", typescriptDir, "--outDir", typescriptDir+"/build/database"))
})

func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", cmd.Args, err, out)
	}
	return nil
}

// command returns the command of a language's worker.
func command(t testing.TB, language string) *exec.Cmd {
	t.Helper()
	switch language {
	case "python":
		if err := findPythonDrivers(); err != nil {
			unavailable(t, err)
		}
		return exec.Command(python, "-B", "driver.py")
	case "java":
		return java(t, javaPackage+".Worker")
	case "typescript":
		if _, err := os.Stat(typescriptDir + "/node_modules/pg"); err != nil {
			unavailable(t, err)
		}
		testkit.Must(t, buildTypeScript())
		return exec.Command("node", typescriptDir+"/build/database/test/sql-driver.js")
	}
	return exec.Command(goDriver.Path(t))
}

// environment returns the variables of a client that may only lock, campaign, join groups, and do some more tasks.
func environment(t testing.TB, c *profile.Cluster, more ...profile.Task) []string {
	t.Helper()
	u, err := c.User(t.Context(), append(more, profile.Lock, profile.Campaign, profile.JoinPartitions)...)
	testkit.Must(t, err)
	return append(c.CLIEnv(profile.ClientPort, u), "PYTHONPATH="+filepath.Join(manual.Root(t), "clients/python/src"))
}

// request and response are described in the package comment.
type request struct {
	Op        string `json:"op"`
	Namespace string `json:"namespace"`
	Style     string `json:"style"`
	Dialect   string `json:"dialect"`
	Database  string `json:"database"`
	Port      int    `json:"port"`
	Idle      int64  `json:"idle"`
	Name      string `json:"name"`
	Kind      string `json:"kind"`
	TTL       int64  `json:"ttl"`
	Text      string `json:"text"`
	Unfenced  bool   `json:"unfenced"`
	Escape    bool   `json:"escape"`
}

type response struct{ Value, Error, Kind string }

// worker is a process that handles one request at a time.
type worker struct {
	driver
	process   *os.Process
	in        *json.Encoder
	responses chan response
}

func startWorker(t *testing.T, c *profile.Cluster, d driver) *worker {
	t.Helper()
	return startCommand(t, c, d, command(t, d.language))
}

// startCommand starts a worker with further environment variables.
func startCommand(t *testing.T, c *profile.Cluster, d driver, cmd *exec.Cmd, env ...string) *worker {
	t.Helper()
	testtier.Timed(t) // its sessions have short TTLs
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = slices.Concat(launch.Environment(), environment(t, c), env), &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	testkit.Must(t, err)
	out, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have crashed
		_ = cmd.Wait()         // reports the kill
		if t.Failed() {
			t.Logf("%s:\n%s", d, &stderr)
		}
	})
	w := &worker{driver: d, process: cmd.Process, in: json.NewEncoder(in), responses: make(chan response, 16)}
	go w.read(out)
	return w
}

func (w *worker) read(out io.Reader) {
	defer close(w.responses)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var r response
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			r.Error = fmt.Sprintf("invalid response %q", lines.Text())
		}
		w.responses <- r
	}
}

func (w *worker) send(t testing.TB, r request) {
	t.Helper()
	testkit.Must(t, w.in.Encode(r))
}

func (w *worker) receive(t testing.TB) response {
	t.Helper()
	select {
	case r, ok := <-w.responses:
		if !ok {
			t.Fatalf("%s has exited", w.driver)
		}
		return r
	case <-time.After(launch.Patience):
		t.Fatalf("%s does not respond", w.driver)
		return response{}
	}
}

func (w *worker) try(t testing.TB, r request) response {
	t.Helper()
	w.send(t, r)
	return w.receive(t)
}

// do returns the value of a request that must succeed.
func (w *worker) do(t testing.TB, r request) string {
	t.Helper()
	return w.try(t, r).value(t)
}

func (r response) value(t testing.TB) string {
	t.Helper()
	if r.Error != "" {
		t.Fatal(r.Error)
	}
	return r.Value
}

// fails requires an error of a kind that contains all the texts.
func (r response) fails(t testing.TB, kind string, texts ...string) {
	t.Helper()
	if r.Error == "" || r.Kind != kind {
		t.Fatalf("got %+v, want an error of the kind %q", r, kind)
	}
	for _, text := range texts {
		if !strings.Contains(r.Error, text) {
			t.Fatalf("the error lacks %q: %s", text, r.Error)
		}
	}
}

var (
	begin    = request{Op: "begin"}
	commit   = request{Op: "commit"}
	rollback = request{Op: "rollback"}
	unlock   = request{Op: "unlock"}
	read     = statement("SELECT n FROM counter")
	add      = statement("UPDATE counter SET n = n + 1")
)

func statement(parts ...any) request { return request{Op: "sql", Text: fmt.Sprint(parts...)} }

func lock(name string, ttl time.Duration) request {
	return request{Op: "lock", Name: name, TTL: ttl.Milliseconds()}
}

// opening returns the request that connects the worker to a database and the default namespace.
func (w *worker) opening(d *schema) request {
	return request{Op: "open", Namespace: "default", Style: w.style, Dialect: d.dialect, Database: d.database, Port: d.port}
}
