package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

const (
	javaModule  = "../../../clients/java/conclave-client"
	javaSources = "src/main/java/io/github/conclavehq/conclave"
	javaJar     = "target/conclave-client.jar"
)

// javaRun returns the command of the Java driver. The flags shorten the start of the JVM.
func javaRun(java string, flags ...string) []string {
	path := javaJar + ":target/lib/jackson-core.jar:target/test-classes"
	for _, part := range []string{"api", "common", "context", "sdk-common", "sdk-trace"} {
		path += ":target/lib/opentelemetry-" + part + ".jar"
	}
	return slices.Concat([]string{java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx256m"}, flags,
		[]string{"-cp", path, "io.github.conclavehq.conclave.driver.Driver"})
}

// javaClient needs the jar that Maven builds.
var javaClient = &client{name: "java", dir: javaModule, run: javaRun("java"), artifact: javaJar, reusable: true, exempt: notForJava}

// interruptingJava is the same with interruptOnLoss.
var interruptingJava = &client{name: "java-interrupts", dir: javaModule, run: javaRun("java", "-Ddriver.interrupts=true"), artifact: javaJar, reusable: true}

func (c *client) isJava() bool { return c.dir == javaModule }

// javaVariants returns the further Java clients of the matrix. Two run on virtual threads, with the JDK in
// CONCLAVE_TEST_NEWEST_JAVA.
func javaVariants(t *testing.T) []*client {
	newest := os.Getenv("CONCLAVE_TEST_NEWEST_JAVA")
	if newest == "" {
		if os.Getenv("CI") != "" {
			t.Fatal("CONCLAVE_TEST_NEWEST_JAVA is not set; run make test/clients/conformance")
		}
		return []*client{interruptingJava}
	}
	virtual := func(name string, flags ...string) *client {
		return &client{name: name, dir: javaModule, run: javaRun(newest, append(flags, "-Ddriver.virtual=true")...), artifact: javaJar, reusable: true}
	}
	return []*client{interruptingJava, virtual("java-virtual"), virtual("java-virtual-interrupts", "-Ddriver.interrupts=true")}
}

// javaMutant compiles one changed file into dir, and returns a driver that prefers its classes. That uses the
// client's classes before shading, because the file refers to those.
func (c *client) javaMutant(t *testing.T, dir, name, text string) command {
	file := filepath.Join(dir, filepath.Base(name))
	testkit.Must(t, os.WriteFile(file, []byte(text), 0o600))
	path := strings.Join([]string{dir, "target/classes", "target/lib/*", "target/test-classes"}, ":")
	compile := exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-XDstringConcat=inline", "-encoding", "UTF-8", "-cp", path, "-d", dir, file)
	compile.Dir = c.dir
	testkit.Must(t, run(compile))
	words := slices.Clone(c.run)
	words[slices.Index(words, "-cp")+1] = path
	return commandIn(c.dir, words...)
}
