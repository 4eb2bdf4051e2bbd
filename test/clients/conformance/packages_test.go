package conformance

import (
	"iter"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// installation is a client package outside the checkout, with a copy of its examples.
type installation struct {
	dir string
	env []string
	// command returns the command of an example.
	command func(example string) []string
}

func absolute(t *testing.T, path string) string {
	path, err := filepath.Abs(path)
	testkit.Must(t, err)
	return path
}

func onlyFile(t *testing.T, pattern string) string {
	files, err := filepath.Glob(pattern)
	if testkit.Must(t, err); len(files) != 1 {
		t.Fatalf("%s matches %q", pattern, files)
	}
	return files[0]
}

// checkout is the root of this source tree.
const checkout = "../../.."

// installPython installs what source returns, which gets the interpreter and a temporary directory.
// examples is the root of the tree with the examples.
func installPython(t *testing.T, examples string, source func(python, dir string) string) installation {
	if _, err := exec.LookPath("hatchling"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("run make test/clients/conformance: %v", err)
	}
	dir, python := t.TempDir(), "python3"
	testkit.Must(t, os.CopyFS(dir, os.DirFS(filepath.Join(examples, "clients/python/examples"))))
	testkit.Must(t, run(commandIn(dir, python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", "site", source(python, dir))()))
	onlyFile(t, filepath.Join(dir, "site", "conclave", "py.typed"))
	return installation{dir, []string{"PYTHONPATH=site"}, func(example string) []string { return []string{python, example + ".py"} }}
}

// installers install the package of one source tree, with the examples of another.
var installers = map[string]func(t *testing.T, source, examples string) installation{"wheel": installWheel, "git": installGit, "npm": installNPM}

func installWheel(t *testing.T, source, examples string) installation {
	return installPython(t, examples, func(python, dir string) string {
		testkit.Must(t, run(commandIn(dir, python, "-m", "build", "--no-isolation", "--outdir", "dist", absolute(t, filepath.Join(source, "clients/python")))()))
		return onlyFile(t, filepath.Join(dir, "dist", "*.whl"))
	})
}

func installGit(t *testing.T, source, examples string) installation {
	return installPython(t, examples, func(string, string) string {
		return "git+file://" + absolute(t, source) + "#subdirectory=clients/python"
	})
}

func installNPM(t *testing.T, source, examples string) installation {
	dir, source := t.TempDir(), absolute(t, filepath.Join(source, "clients/typescript"))
	if _, err := os.Stat(filepath.Join(source, "node_modules")); err != nil && os.Getenv("CI") == "" {
		t.Skipf("run make test/clients/conformance: %v", err)
	}
	testkit.Must(t, run(commandIn(source, "npm", "pack", "--pack-destination", dir)()))
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600))
	testkit.Must(t, run(commandIn(dir, "npm", "install", "--prefer-offline", "--no-audit", "--no-fund", "--engine-strict", onlyFile(t, filepath.Join(dir, "*.tgz")))()))
	testkit.Must(t, os.CopyFS(filepath.Join(dir, "examples"), os.DirFS(filepath.Join(examples, "clients/typescript/examples"))))
	testkit.Must(t, compile(t, dir, "examples/worker.ts", "examples/scheduler.ts", "examples/service.ts"))
	return installation{dir, nil, func(example string) []string { return []string{"node", "examples/" + example + ".js"} }}
}

// compile runs the TypeScript compiler in dir.
func compile(t *testing.T, dir string, args ...string) error {
	modules := absolute(t, filepath.Join(checkout, "clients/typescript/node_modules"))
	return run(commandIn(dir, append([]string{filepath.Join(modules, ".bin/tsc"), "--strict", "--module", "nodenext", "--target", "es2022",
		"--lib", "esnext", "--types", "node", "--typeRoots", filepath.Join(modules, "@types")}, args...)...)())
}

func some[T any](r *rig, list iter.Seq2[T, error], matches func(T) bool) bool {
	for item, err := range list {
		if r.must(err); matches(item) {
			return true
		}
	}
	return false
}

// examples has what each example must have done once it has printed a line.
var examples = map[string]func(*rig) bool{
	"worker": func(r *rig) bool {
		return some(r, r.root.All(r.brief(), "", conclave.WithPrefix()), func(conclave.KV) bool { return true })
	},
	"scheduler": func(r *rig) bool {
		return some(r, r.root.Elections(r.brief(), ""), func(e *conclave.ElectionInfo) bool { return e.Leader != nil })
	},
	"service": func(r *rig) bool {
		return some(r, r.root.Instances(r.brief(), ""), func(i conclave.Instance) bool {
			r.require(strings.HasPrefix(i.Address, "127.0.0.1:"), "the address is %q", i.Address)
			res, err := http.Get("http://" + i.Address)
			r.must(err)
			return res.Body.Close() == nil && res.StatusCode == http.StatusOK
		})
	},
}

// The examples run from packages that were built here and installed elsewhere.
func TestPackages(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	for name, install := range installers {
		t.Run(name, func(t *testing.T) {
			runExamples(t, c, install(t, checkout, checkout), examples)
		})
	}
}

// inNamespace returns the command of an example that uses a namespace.
func (i installation) inNamespace(c *cluster, namespace, example string) *exec.Cmd {
	cmd := commandIn(i.dir, i.command(example)...)()
	cmd.Env = slices.Concat(launch.Environment(), c.env, i.env,
		[]string{"CONCLAVE_ENDPOINTS=" + strings.Join(c.urls, ","), "CONCLAVE_NAMESPACE=" + namespace})
	return cmd
}

func runExamples(t *testing.T, c *cluster, installed installation, examples map[string]func(*rig) bool) {
	for example, done := range examples {
		t.Run(example, func(t *testing.T) {
			namespace := newNamespace(t, c)
			p, err := launch.Start(installed.inNamespace(c, namespace, example))
			testkit.Must(t, err)
			defer p.Kill()
			r := &rig{t: t, ctx: t.Context(), root: c.dial(t, namespace)}
			if failure := r.play(func(r *rig) {
				r.until("its first work", func() bool { return !p.Runs() || strings.Contains(p.Output(), "\n") && done(r) })
				r.require(p.Runs(), "it has exited")
				code, err := p.End(syscall.SIGTERM)
				r.require(err == nil && code == 0, "exit code %d: %v", code, err)
				r.require(!some(r, r.root.Leases(r.brief()), func(*conclave.Lease) bool { return true }), "it has left a session behind")
			}); failure != "" {
				t.Errorf("%s\n%s", failure, p.Output())
			}
		})
	}
}
