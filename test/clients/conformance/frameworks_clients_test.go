package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

const frameworkTests = "testdata/frameworks"

// testedExamples has the examples that TestFrameworkTestClients runs. express.mjs only serves the application of express-app.mjs.
var testedExamples = []string{
	"fastapi_app.py", "django_app.py", "gunicorn_conf.py", "django_worker.py", "celery_app.py", "apscheduler_app.py",
	"main.go", "express-app.mjs", "express.mjs",
}

// The examples of docs/frameworks.md run under their frameworks' test clients, as docs/testing-applications.md describes it.
func TestFrameworkTestClients(t *testing.T) {
	page := testkit.Value(os.ReadFile(filepath.Join(checkout, "docs/frameworks.md")))(t)
	for _, link := range regexp.MustCompile(`\(\.\./\S*examples/[^)]+`).FindAllString(string(page), -1) {
		if !slices.Contains(testedExamples, filepath.Base(link)) {
			t.Errorf("no test runs the example %s", link[1:])
		}
	}
	blocks := manual.Blocks(t, "testing-applications.md", "Frameworks", 2)
	succeeds := func(t *testing.T, cmd *exec.Cmd, env ...string) {
		cmd.Env = slices.Concat(launch.Environment(), env, []string{"CONCLAVE_TEST_BINARY=" + launch.Conclave.Path(t), "ADDRESS=" + launch.Addresses(1)[0]})
		testkit.Must(t, run(cmd))
	}

	t.Run("Python", func(t *testing.T) {
		if _, err := exec.LookPath("pytest"); err != nil && os.Getenv("CI") == "" {
			t.Skipf("run make test/clients/conformance: %v", err)
		}
		project := installation{dir: t.TempDir()}
		testkit.Must(t, os.CopyFS(project.dir, os.DirFS(filepath.Join(checkout, "clients/python/examples"))))
		testkit.Must(t, os.CopyFS(project.dir, os.DirFS(frameworkTests)))
		writeIn(t, project, "conftest.py", manual.Blocks(t, "testing-applications.md", "pytest", 2)[0])
		writeIn(t, project, "test_manual.py", blocks[0])
		for _, files := range [][]string{{"test_manual.py", "test_frameworks.py"}, {"test_django_worker.py"}} {
			succeeds(t, commandIn(project.dir, append([]string{"python3", "-B", "-m", "pytest"}, files...)...)(),
				"PYTHONPATH="+absolute(t, filepath.Join(checkout, "clients/python/src")), "PGDATABASE=unused")
		}
	})
	t.Run("Express", func(t *testing.T) {
		testtier.Full(t)
		node := installNPM(t, checkout, checkout)
		installMore(t, node, "express@5.3.0", "supertest@7.1.4")
		writeIn(t, node, "examples/app.test.mjs", blocks[1])
		succeeds(t, commandIn(node.dir, "node", "--test", "examples/app.test.mjs")())
	})
	t.Run("gocron", func(t *testing.T) {
		testtier.Full(t)
		// It is built in a copy of the root module, so that the example's own need not require the server's dependencies.
		dir := t.TempDir()
		testkit.Must(t, os.CopyFS(dir, os.DirFS(filepath.Join(checkout, "examples/gocron"))))
		testkit.Must(t, os.CopyFS(dir, os.DirFS(frameworkTests)))
		read := func(path string) string { return string(testkit.Value(os.ReadFile(path))(t)) }
		gocron := regexp.MustCompile(`\S+/gocron/v2 \S+`).FindString(read(dir + "/go.mod"))
		writeIn(t, installation{dir: dir}, "root.mod", read(checkout+"/go.mod")+"require "+gocron+"\n")
		writeIn(t, installation{dir: dir}, "root.sum", read(checkout+"/go.sum")+read(dir+"/go.sum"))
		testkit.Must(t, run(launch.Go(checkout, "test", "-modfile", dir+"/root.mod", "-mod=mod", "-vet=off", dir+"/main.go", dir+"/gocron_test.go")))
	})
}
