package conformance

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

const commonJSProgram = `import { Later } from "@conclavehq/client";
import { MutexService } from "@conclavehq/client/gen/mutex_pb";
import { TestServer } from "@conclavehq/client/testing";

async function main(): Promise<void> {
  const server = await TestServer.start();
  const sandbox = await server.sandbox();
  const token: bigint = await sandbox.client.withLock("m", (hold) => hold.token);
  await sandbox.client.api(MutexService).getMutex({ name: "m" });
  await sandbox.close();
  await server.close();
  if (token <= 0n || new Later(1).delayMs !== 1) throw new Error("wrong result");
}
void main();
`

// runIn runs a command that can start the server under test.
func runIn(t *testing.T, in installation, command string) {
	t.Helper()
	cmd := commandIn(in.dir, strings.Fields(command)...)()
	cmd.Env = append(append(launch.Environment(), in.env...), "CONCLAVE_TEST_BINARY="+launch.Conclave.Path(t))
	testkit.Must(t, run(cmd))
}

func writeIn(t *testing.T, in installation, name, text string) {
	testkit.Must(t, os.WriteFile(filepath.Join(in.dir, name), []byte(text), 0o600))
}

// TestPackages uses the package as an ES module.
func TestModuleSystems(t *testing.T) {
	testtier.Full(t)
	node := installNPM(t, checkout, checkout)
	installMore(t, node, "typescript@5.9.3", "@types/node@20.19.43", "jest@30.5.2")
	writeIn(t, node, "package.json", "{}")
	writeIn(t, node, "app.ts", commonJSProgram)
	for _, module := range []string{"commonjs", "node16"} {
		runIn(t, node, "node node_modules/typescript/bin/tsc --strict --skipLibCheck --target es2021 app.ts --module "+module)
	}
	runIn(t, node, "node app.js")
	runIn(t, node, "node --no-experimental-require-module app.js") // as before Node.js 20.19
	writeIn(t, node, "app.test.js", manual.Blocks(t, "testing-applications.md", "Node.js", 1)[0])
	runIn(t, node, "node node_modules/jest/bin/jest.js --no-cache --testTimeout 60000 app.test.js")
}

func TestPytestGuide(t *testing.T) {
	testtier.Full(t)
	python := installWheel(t, checkout, checkout)
	blocks := manual.Blocks(t, "testing-applications.md", "pytest", 2)
	writeIn(t, python, "conftest.py", blocks[0])
	writeIn(t, python, "test_app.py", blocks[1])
	runIn(t, python, "python3 -m pytest test_app.py")
}

// Each name in the table of features exists in its client.
func TestFeatureTable(t *testing.T) {
	testtier.Full(t)
	page, err := os.ReadFile(filepath.Join(checkout, "docs/clients.md"))
	testkit.Must(t, err)
	words := func(patterns ...string) map[string]bool {
		found := map[string]bool{}
		for _, pattern := range patterns {
			files, err := filepath.Glob(filepath.Join(checkout, pattern))
			testkit.Must(t, err)
			for _, file := range files {
				source, err := os.ReadFile(file)
				testkit.Must(t, err)
				for _, word := range identifier.FindAllString(string(source), -1) {
					found[word] = true
				}
			}
		}
		return found
	}
	known := []map[string]bool{words("sdk/*.go"), words("clients/python/src/conclave/*.py", "clients/python/src/conclave/_*/*.py"), words("clients/typescript/src/*.ts", "clients/typescript/src/gen/conclave/v1/*.ts"),
		words(filepath.Join("clients/java/conclave-client", javaSources, "*.java"), filepath.Join("clients/java/conclave-client", javaSources, "sql/*.java"), "proto/conclave/v1/*.proto")}
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(line, "|")
		if len(cells) != 8 || !strings.Contains(line, "`") {
			continue
		}
		for column, cell := range cells[2:7] {
			if strings.TrimSpace(cell) == "" {
				t.Errorf("an empty cell in %s", line)
			}
			for _, span := range code.FindAllStringSubmatch(cell, -1) {
				if column == len(known) {
					requireCommand(t, span[1])
					continue
				}
				for _, name := range identifier.FindAllString(span[1], -1) {
					if !known[column][name] {
						t.Errorf("%s does not exist: %s", name, line)
					}
				}
			}
		}
	}
}

var (
	identifier = regexp.MustCompile(`[A-Za-z_]\w*`)
	code       = regexp.MustCompile("`([^`]+)`")
	subcommand = regexp.MustCompile(`^[a-z]+( [a-z]+)?`)
	flagName   = regexp.MustCompile(`--[a-z-]+`)
)

// requireCommand requires that a command of the CLI exists, and has the flags that follow it.
func requireCommand(t *testing.T, text string) {
	command := subcommand.FindString(text)
	help, err := commandIn(".", append([]string{launch.Conclave.Path(t), "help"}, strings.Fields(command)...)...)().CombinedOutput()
	for _, want := range append(flagName.FindAllString(text, -1), "conclave "+command) {
		if err != nil || !strings.Contains(string(help), want) {
			t.Errorf("%s: the help lacks %q: %v", text, want, err)
		}
	}
}
