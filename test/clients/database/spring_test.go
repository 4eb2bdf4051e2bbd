package database

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const springPackage = "io.github.conclavehq.conclave.boot"

// boots has the supported versions of Spring Boot, by their profiles in the module spring-tests.
var boots = map[string]string{"boot3": "3.5.16", "boot4": "4.2.0"}

// quickJVM has the options of a JVM that runs only briefly.
var quickJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx384m"}

// spring returns the command of a JVM with the module spring-tests, which Maven must have built.
func spring(t testing.TB, boot string, args ...string) *exec.Cmd {
	t.Helper()
	target := filepath.Join(manual.Root(t), "clients/java/spring-tests/target", boot)
	if _, err := os.Stat(target + "/lib"); err != nil {
		unavailable(t, err)
	}
	cmd := exec.Command("java", quickJVM...)
	cmd.Args = append(append(cmd.Args, "-cp", target+"/test-classes:"+target+"/lib/*"), args...)
	return cmd
}

func (d *schema) jdbcURL() string {
	return fmt.Sprintf(pick(d.server, "jdbc:postgresql://127.0.0.1:%d/%s?user=postgres", "jdbc:mariadb://127.0.0.1:%d/%s?user=root"), d.port, d.database)
}

// Promise R8.
func TestSpring(t *testing.T) {
	t.Parallel()
	testSpring(t, "boot3", postgres, "--select-package", springPackage, "--exclude-tag", "slow")
}

// Promise R8.
func TestSpringWithOtherVersions(t *testing.T) {
	testtier.Full(t)
	t.Run("boot4", func(t *testing.T) { testSpring(t, "boot4", postgres, "--select-package", springPackage) })
	t.Run("boot3 slow", func(t *testing.T) {
		testSpring(t, "boot3", postgres, "--select-package", springPackage, "--include-tag", "slow")
	})
	t.Run("virtual threads", func(t *testing.T) {
		newest := os.Getenv("CONCLAVE_TEST_NEWEST_JAVA")
		if newest == "" {
			t.Fatal("CONCLAVE_TEST_NEWEST_JAVA is not set; run make test/clients/database")
		}
		cmd := junit(t, "boot4", nil, "--select-class", springPackage+".ListenerTest")
		cmd.Path, cmd.Args[0] = newest, newest
		testkit.Must(t, run(cmd))
	})
	for boot := range boots {
		t.Run(boot+" mariadb", func(t *testing.T) { testSpring(t, boot, mariadb, "--select-class", springPackage+".DatabaseTest") })
	}
}

// testSpring runs JUnit tests of the module spring-tests.
func testSpring(t *testing.T, boot string, s *server, selection ...string) {
	b := newBank(t, s)
	options := []string{"-Djdbc.url=" + b.db.jdbcURL(), "-Drelay=" + b.url()}
	for _, variable := range environment(t, b.cluster) {
		options = append(options, "-Dsecure."+variable)
	}
	testkit.Must(t, run(junit(t, boot, options, selection...)))
}

func junit(t *testing.T, boot string, options []string, selection ...string) *exec.Cmd {
	cmd := spring(t, boot, append(options, "org.junit.platform.console.ConsoleLauncher", "execute", "--fail-if-no-tests", "--disable-ansi-colors")...)
	cmd.Args, cmd.Env = append(cmd.Args, selection...), append(launch.Environment(), "CONCLAVE_TEST_BINARY="+conclaveBinary(t))
	return cmd
}

const springProject = `<project xmlns="http://maven.apache.org/POM/4.0.0">
<modelVersion>4.0.0</modelVersion>
<parent><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-parent</artifactId><version>%s</version></parent>
<artifactId>billing</artifactId>
<dependencies>
<dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-web</artifactId></dependency>
<dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-jdbc</artifactId></dependency>
<dependency><groupId>org.postgresql</groupId><artifactId>postgresql</artifactId></dependency>
%s
</dependencies>
<build>
<finalName>billing</finalName>
<plugins><plugin><groupId>org.springframework.boot</groupId><artifactId>spring-boot-maven-plugin</artifactId></plugin></plugins>
</build>
</project>`

const springApplication = `package billing;
import io.github.conclavehq.conclave.spring.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.scheduling.annotation.*;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
@SpringBootApplication @EnableScheduling
public class Application {
    public static void main(String[] args) { SpringApplication.run(Application.class, args).getBean(Billing.class).book(1); }
}
`

// The project has neither JPA, nor Spring Cloud, nor ShedLock. Its libraries must have been installed.
func TestSpringPage(t *testing.T) {
	testtier.Full(t)
	manual.EachVersion(t, testSpringPage)
}

func testSpringPage(t *testing.T, page manual.Version) {
	dependency := manual.Blocks(t, "spring.md", "Switch a project", 3)[0] // which has the current version
	blocks := manual.BlocksIn(t, page.Root, "spring.md", "Switch a project", 3)
	for boot, version := range boots {
		if page.Root != manual.Root(t) && boot != "boot3" {
			continue // the current page covers the differences between them
		}
		t.Run(boot, func(t *testing.T) {
			b, dir := newBank(t, postgres), t.TempDir()
			for name, text := range map[string]string{
				"pom.xml": fmt.Sprintf(springProject, version, dependency),
				"src/main/resources/application.properties": blocks[1],
				"src/main/java/billing/Application.java":    springApplication + blocks[2],
			} {
				testkit.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
				testkit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
			}
			manual.Run(t, dir, launch.Environment(), "mvn --batch-mode --quiet package -DskipTests")
			cmd := exec.Command("java", quickJVM...)
			cmd.Args = append(cmd.Args, "-jar", dir+"/target/billing.jar", "--server.port=0", "--server.address=127.0.0.1", "--spring.datasource.url="+b.db.jdbcURL())
			cmd.Env = append(launch.Environment(), environment(t, b.cluster, profile.Work)...)
			p := &postbox{TB: t, db: b.db, cluster: b.cluster}
			p.startRelay()
			application := startLogged(t, cmd)
			for _, text := range []string{"sent Receipt[account=1]", "only the leader polls"} {
				p.awaitOutput(application, text)
			}
			if _, err := application.End(os.Interrupt); err != nil || strings.Contains(application.Output(), "Exception") {
				t.Errorf("the application has not stopped cleanly: %v", err)
			}
			if balance := b.db.number(t, "SELECT balance FROM account"); balance != 10 {
				t.Errorf("the balance is %d", balance)
			}
		})
	}
}

// startLogged starts a process that ends with the test, and shows its output after a failure.
func startLogged(t *testing.T, cmd *exec.Cmd) *launch.Process {
	t.Helper()
	process, err := launch.Start(cmd)
	testkit.Must(t, err)
	t.Cleanup(func() {
		if process.Kill(); t.Failed() {
			t.Log(process.Tail())
		}
	})
	return process
}
