package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// javaNames are the imports that docs/clients.md lets the examples assume.
const javaNames = "import io.github.conclavehq.conclave.*;\nimport java.time.*;\nimport java.util.*;\n"

func javaInstallation(dir, path string) installation {
	return installation{dir, nil, func(name string) []string {
		return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", path, name}
	}}
}

func buildJavaSnippets(t *testing.T, all []snippet) installation {
	jar := absolute(t, filepath.Join(javaModule, javaJar))
	if _, err := os.Stat(jar); err != nil && os.Getenv("CI") == "" {
		t.Skipf("run make test/clients/conformance: %v", err)
	}
	path := jar
	for _, name := range []string{"opentelemetry-api.jar", "opentelemetry-context.jar"} { // for the example of the observer
		path += ":" + filepath.Join(filepath.Dir(jar), "lib", name)
	}
	i, compile := javaInstallation(t.TempDir(), path+":."), []string{"javac", "-cp", path}
	for _, s := range all {
		i.write(t, s.name+".java", manual.JavaProgram(s.name, "", javaNames+s.text))
		compile = append(compile, s.name+".java")
	}
	testkit.Must(t, run(commandIn(i.dir, compile...)()))
	return i
}

// freshPOM is a new project. Its argument is the manual's dependencies.
const freshPOM = `<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>app</artifactId><version>1</version>
<properties><maven.compiler.release>17</maven.compiler.release><project.build.sourceEncoding>UTF-8</project.build.sourceEncoding></properties>
<dependencies>%s
<dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><version>%s</version><scope>test</scope></dependency>
</dependencies>
<build><plugins>
<plugin><artifactId>maven-resources-plugin</artifactId><version>3.3.1</version></plugin>
<plugin><artifactId>maven-compiler-plugin</artifactId><version>3.14.1</version></plugin>
<plugin><artifactId>maven-surefire-plugin</artifactId><version>3.5.6</version><configuration><failIfNoTests>true</failIfNoTests></configuration></plugin>
<plugin><artifactId>maven-dependency-plugin</artifactId><version>3.8.1</version></plugin>
</plugins></build></project>`

// installMaven follows docs/install.md with a copy of the sources, and returns the environment of Maven.
// Its repository is cached between runs, but is not the user's.
func installMaven(t *testing.T, script string) []string {
	cache, err := os.UserCacheDir()
	testkit.Must(t, err)
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(filepath.Join(dir, "conclave/clients/java"), os.DirFS(filepath.Join(checkout, "clients/java"))))
	built, err := filepath.Glob(filepath.Join(dir, "conclave/clients/java/*/target"))
	testkit.Must(t, err)
	for _, target := range built {
		testkit.Must(t, os.RemoveAll(target))
	}
	env := append(os.Environ(), "CONCLAVE_TEST_BINARY="+launch.Conclave.Path(t),
		"MAVEN_OPTS=-XX:TieredStopAtLevel=1 -Dmaven.repo.local="+filepath.Join(cache, "conclave/maven"))
	_, afterClone, _ := strings.Cut(script, "\n")
	runWith(t, dir, env, afterClone)
	return env
}

func runWith(t *testing.T, dir string, env []string, script string) {
	cmd := commandIn(dir, "bash", "-ec", script)()
	cmd.Env = env
	testkit.Must(t, run(cmd))
}

// A new Maven project runs the examples of the READMEs, the Java page and the testing page, with the installed jars.
func TestMavenProject(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	env := installMaven(t, manual.Blocks(t, "install.md", "Java", 2)[0])
	manual.EachVersion(t, func(t *testing.T, v manual.Version) { runMavenProject(t, v, env) })
}

// runMavenProject takes the dependencies from the current manual, and the code from that of a version.
func runMavenProject(t *testing.T, v manual.Version, env []string) {
	install, junitPage := manual.Blocks(t, "install.md", "Java", 2), manual.Blocks(t, "testing-applications.md", "JUnit", 2)
	project := javaInstallation(t.TempDir(), "target/classes:target/dependency/*")
	for _, dir := range []string{"src/main/java", "src/test/java"} {
		testkit.Must(t, os.MkdirAll(filepath.Join(project.dir, dir), 0o700))
	}
	var all []snippet
	for page, file := range map[string]string{"readme": "README.md", "readme_java": "clients/java/README.md", "java": "docs/java.md"} {
		blocks := blocksOf(t, v, page, file, "java")
		if len(blocks) == 0 && page != "readme" { // only the README of 0.7.0 has Java
			t.Fatalf("%s has no example", file)
		}
		for _, s := range blocks {
			project.write(t, "src/main/java/"+s.name+".java", manual.JavaProgram(s.name, "", javaNames+s.text))
			all = append(all, s)
		}
	}
	project.write(t, "src/test/java/ReportTest.java", manual.BlocksIn(t, v.Root, "testing-applications.md", "JUnit", 2)[1])
	for _, junit := range []string{"5.12.2", "6.1.3"} {
		project.write(t, "pom.xml", fmt.Sprintf(freshPOM, install[1]+junitPage[0], junit))
		runWith(t, project.dir, env, "mvn --batch-mode --quiet test dependency:copy-dependencies -DincludeScope=runtime")
	}
	onlyFile(t, filepath.Join(project.dir, "target/dependency/*")) // the client brings no dependency

	c := openCluster(t)
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			namespace := newNamespace(t, c)
			s.run(t, project.inNamespace(c, namespace, s.name))
			if kv, err := c.dial(t, namespace).Get(t.Context(), "invoice/42/state"); s.page != "java" && (err != nil || kv.String() != "sent") {
				t.Errorf("the key is %v: %v", kv, err)
			}
		})
	}
}
