package database

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// versions selects the drivers and ORMs of a program.
type versions struct {
	// python is an interpreter, and resolver a module that redirects the imports of Node.js.
	python, resolver string
}

// pinned has the newest libraries for Node.js, Debian's Python drivers, which are the oldest, and the ORMs of .ci/python.
var pinned versions

// of changes a command to use the versions.
func (v versions) of(cmd *exec.Cmd) *exec.Cmd {
	switch name := filepath.Base(cmd.Args[0]); {
	case name == "python3" && v.python != "":
		cmd.Path, cmd.Args[0] = v.python, v.python
	case name == "node" && v.resolver != "":
		cmd.Args = slices.Insert(cmd.Args, 1, "--import", v.resolver)
	}
	return cmd
}

func pythonWith(t *testing.T, variable string) string {
	path := filepath.Join(os.Getenv(variable), "python3")
	if _, err := os.Stat(path); err != nil {
		unavailable(t, err)
	}
	return path
}

// only returns the drivers of a language.
func only(language string, drivers ...[]driver) []driver {
	return slices.DeleteFunc(slices.Concat(drivers...), func(d driver) bool { return d.language != language })
}

func TestOldestLibraries(t *testing.T) {
	testtier.Full(t)
	resolver, err := filepath.Abs("oldest/resolver.js")
	testkit.Must(t, err)
	v := versions{pythonWith(t, "CONCLAVE_TEST_OLDEST_LIBRARIES"), resolver}
	drivers := only("typescript", mainDrivers, otherDrivers)
	// Prisma has nested transactions only in later versions.
	all := slices.Concat(drivers, only("typescript", orms(servers...), savepoints[1:]), only("python", orms(servers...)))
	t.Run("cases", func(t *testing.T) { runCases(t, v, drivers) })
	t.Run("end", func(t *testing.T) { endWithWorkInFlight(t, v, all) })
	t.Run("usage", func(t *testing.T) { usePython(t, v, servers); useTypeScript(t, v, servers) })
}

func TestNewestLibraries(t *testing.T) {
	testtier.Full(t)
	v := versions{python: pythonWith(t, "CONCLAVE_TEST_NEWEST_LIBRARIES")}
	drivers := only("python", mainDrivers, otherDrivers)
	t.Run("cases", func(t *testing.T) { runCases(t, v, drivers) })
	t.Run("end", func(t *testing.T) { endWithWorkInFlight(t, v, append(drivers, only("python", orms(servers...))...)) })
	t.Run("usage", func(t *testing.T) { usePython(t, v, servers) })
}
