package database

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

const djangoPage = "django.md"

func TestDjangoTasksBackport(t *testing.T) {
	t.Parallel()
	backport := os.Getenv("CONCLAVE_TEST_DJANGO_TASKS")
	if _, err := os.Stat(backport); err != nil {
		unavailable(t, err)
	}
	env := []string{"BACKPORT=" + backport}
	t.Run("tests", func(t *testing.T) { testTasks(t, postgres, env, "") })
	t.Run("manual", func(t *testing.T) {
		followDjangoPage(t, manual.Root(t), env, strings.NewReplacer("django.tasks", "django_tasks"))
	})
}

func TestDjangoTasks(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	env := []string{"SLOW=1", "PATH=" + filepath.Dir(pythonWith(t, "CONCLAVE_TEST_NEWEST_LIBRARIES")) + ":" + os.Getenv("PATH")}
	t.Run("manual", func(t *testing.T) {
		manual.EachVersion(t, func(t *testing.T, v manual.Version) { followDjangoPage(t, v.Root, env, strings.NewReplacer()) })
	})
	env = append(env, "RELEASED_CLIENT="+launch.Source(t, launch.LastRelease())+"/clients/python/src")
	for _, s := range allServers {
		t.Run(s.name, func(t *testing.T) { testTasks(t, s, env, pick(s, "", "test_database.py")) })
	}
}

// withClient lets commands import the client, and the backport if their environment has BACKPORT.
const withClient = "export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$CLIENT${BACKPORT:+:$BACKPORT}\n"

func djangoEnvironment(t *testing.T, env ...string) []string {
	return append(append(launch.Environment(), env...), "CONCLAVE_TEST_BINARY="+conclaveBinary(t), "CLIENT="+manual.Root(t)+"/clients/python/src")
}

// testTasks runs one file of the directory tasks, or all of them, with an empty database. They take
// minutes together, and each has its own time limits.
func testTasks(t *testing.T, s *server, env []string, file string) {
	b := &bank{scene: &scene{T: t, db: newSchema(t, s)}, port: s.port}
	cmd := exec.CommandContext(testkit.Within(t, 10*time.Minute), "bash", "-c",
		withClient+"exec python3 -m pytest -q --tb=short -p no:cacheprovider "+cmp.Or(file, "."))
	cmd.Dir, cmd.WaitDelay = "tasks", time.Second
	cmd.Env = append(djangoEnvironment(t, env...), "DATABASE_URL="+b.url(), "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1")
	testkit.Must(t, run(cmd))
}

// followDjangoPage switches a new project as the manual of a checkout says.
func followDjangoPage(t *testing.T, root string, env []string, imports *strings.Replacer) {
	dir, steps := t.TempDir(), manual.BlocksIn(t, root, djangoPage, "Switch a project", 3)
	settings := `INSTALLED_APPS += ["shop"]` + "\n" + steps[0] + manual.BlocksIn(t, root, djangoPage, "Schedules", 1)[0]
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "steps"), []byte(steps[2]+"python manage.py conclave_schedules\n"), 0o600))
	out := manual.Run(t, dir, append(djangoEnvironment(t, env...), "SETTINGS="+settings, "TASKS="+imports.Replace(steps[1])), withClient+`
		python -m django startproject site_ . && python manage.py startapp shop
		echo "$SETTINGS" >>site_/settings.py && echo "$TASKS" >shop/tasks.py
		python -c 'if True:
			import os, subprocess
			from conclave.testing import Sandbox, Server
			with Server() as server, Sandbox(server) as sandbox:
				subprocess.run(["bash", "-e", "steps"], env=os.environ | sandbox.environment, check=True)
				print(sandbox.client.queue("mail").get(1).result.decode())'`)
	if !strings.Contains(out, `"sent order 42"`) || !strings.Contains(out, "django/default/nightly") {
		t.Errorf("the task or the schedule is missing:\n%s", out)
	}
}
