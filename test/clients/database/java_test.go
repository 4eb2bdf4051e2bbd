package database

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

const (
	javaTarget  = "../../../clients/java/database-tests/target"
	javaPackage = "io.github.conclavehq.conclave.database"
)

// A Java style is the scheme of a JDBC URL. The pool is HikariCP.
var (
	javaDrivers      = []driver{{"java", "postgresql", postgres}, {"java", "mariadb", mariadb}}
	otherJavaDrivers = []driver{
		{"java", "postgresql pool", postgres}, {"java", "mariadb pool", mariadb},
		{"java", "mysql", mariadb}, {"java", "mysql pool", mysql84},
	}
)

// java returns the command of a JVM with the module database-tests, which Maven must have built.
func java(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	if _, err := os.Stat(javaTarget + "/lib"); err != nil {
		unavailable(t, err)
	}
	return exec.Command("java", append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx256m",
		"-cp", javaTarget + "/test-classes:" + javaTarget + "/lib/*"}, args...)...)
}

// Promise R8.
func TestJava(t *testing.T) {
	t.Parallel()
	testJava(t, javaDrivers)
}

// Promise R8.
func TestJavaWithOtherDrivers(t *testing.T) {
	testtier.Full(t)
	testJava(t, otherJavaDrivers)
}

func testJava(t *testing.T, drivers []driver) {
	t.Run("cases", func(t *testing.T) { runCases(t, pinned, drivers) })
	t.Run("end", func(t *testing.T) { endWithWorkInFlight(t, pinned, drivers) })
}

func TestManualJava(t *testing.T) {
	testtier.Full(t)
	i, file := newInvoices(t, postgres), filepath.Join(t.TempDir(), "Example.java")
	p := newPostbox(t, i.db, sharedCluster(t))
	pool := fmt.Sprintf(`var pool = new org.postgresql.ds.PGSimpleDataSource(); pool.setUrl("jdbc:postgresql://127.0.0.1:%d/%s?user=postgres");`, postgres.port, i.db.database)
	testkit.Must(t, os.WriteFile(file, []byte(manual.JavaProgram("Example", pool, manual.Blocks(t, page, "Java", 1)[0])), 0o600))
	cmd := java(t, file)
	cmd.Env = append(launch.Environment(), environment(t, p.cluster)...)
	testkit.Must(t, run(cmd))
	i.wantSent("Java")
	p.awaitRows(1)
}

// TestJDBC runs the JUnit tests of the module database-tests.
//
// Promise R8.
func TestJDBC(t *testing.T) {
	testtier.Full(t)
	for _, d := range append(slices.Clone(javaDrivers), driver{"java", "mysql", mysql84}) {
		t.Run(d.String(), func(t *testing.T) {
			t.Parallel()
			b := newBank(t, d.server)
			const increment = "UPDATE account SET balance = balance + 1"
			b.db.exec(t, "CREATE PROCEDURE add_one() "+pick(d.server, "LANGUAGE sql AS '"+increment+"'", increment))
			cmd := java(t, "-Ddriver="+d.style, fmt.Sprint("-Dport=", b.port), "-Ddatabase="+b.db.database, "-Drelay="+b.url(),
				"org.junit.platform.console.ConsoleLauncher", "execute", "--fail-if-no-tests", "--disable-ansi-colors", "--select-package", javaPackage)
			cmd.Env = append(launch.Environment(), "CONCLAVE_TEST_BINARY="+conclaveBinary(t))
			testkit.Must(t, run(cmd))
		})
	}
}

// Promise R8.
func TestJavaWithOtherLanguages(t *testing.T) {
	testtier.Full(t)
	for _, d := range append(slices.Clone(javaDrivers), driver{"java", "mysql", mysql84}) {
		golang, python := driver{"go", pick(d.server, "pgx", "mysql"), d.server}, driver{"python", pick(d.server, "psycopg", "pymysql"), d.server}
		for name, test := range map[string]func(*testing.T){
			"succeeds": func(t *testing.T) { succeedBusyHolder(t, golang, d) },
			"precedes": func(t *testing.T) { succeedBusyHolder(t, d, golang) },
			"prune": func(t *testing.T) {
				p := newPruner(t, newSchema(t, d.server))
				p.worksAndIsFenced(startWorker(t, p.cluster, d))
			},
			"faults": func(t *testing.T) {
				if losses := increment(t, d.server, fenced, []driver{d, golang, python}); len(losses) > 0 {
					t.Errorf("%s: updates were lost: %v", testtier.ViolationMark, losses)
				}
			},
		} {
			t.Run(d.String()+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t)
			})
		}
	}
}
