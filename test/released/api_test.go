package released

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/test/launch"
)

var commit = flag.String("commit", "8621430", "the release that programs were written for")

// packages are what programs import, by their paths in the module.
var packages = []string{"sdk", "embed", "conclavetest"}

// Promise U1: a program that uses every exported name of the release compiles against
// the tree.
func TestProgramsCompile(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	program := programFor(t, launch.Source(t, *commit), root, packages)
	if out, err := compile(t, root, program); err != nil {
		t.Errorf("a program written for %s does not compile: %v\n%s", *commit, err, out)
	}
}

// The program finds what an incompatible change breaks.
func TestProgramFindsBreaks(t *testing.T) {
	old, changed := t.TempDir(), t.TempDir()
	for dir, text := range map[string]string{
		old: `package conclave
type Option interface{ apply() }
type KV struct { Key string; Revision int64 }
type Session struct{ tenure }
type tenure struct{}
func (tenure) Token() int64 { return 0 }
const Ready = "ready"
const Dead = "dead"
var ErrHeld error
func Dial(endpoint string, options ...Option) (*Session, error) { return nil, nil }
func Close() {}
`,
		changed: `package conclave
type Option interface{ apply() }
type KV struct { Key []byte; Revision int64; Lease int64 }
type Session struct{}
const Ready = "ready"
const Dead = "buried"
var ErrHeld error
func Dial(endpoint string, options ...Option) (*Session, error) { return nil, nil }
`,
	} {
		writeFile(t, filepath.Join(dir, "go.mod"), "module "+module+"\n\ngo 1.26\n")
		writeFile(t, filepath.Join(dir, "sdk", "sdk.go"), text)
	}
	program := programFor(t, old, old, []string{"sdk"})
	if out, err := compile(t, old, program); err != nil {
		t.Fatalf("the program does not compile against what it was made from: %v\n%s", err, out)
	}
	out, err := compile(t, changed, program)
	if err == nil {
		t.Fatal("the program compiles against the changed package")
	}
	for _, broken := range []string{"Key", "Token", "Dead", "Close"} {
		if !strings.Contains(out, broken) {
			t.Errorf("nothing is said about %s:\n%s", broken, out)
		}
	}
	if strings.Contains(out, "Revision") || strings.Contains(out, "Ready") || strings.Contains(out, "Dial") {
		t.Errorf("what did not change is reported, too:\n%s", out)
	}
}

// programFor writes the program for the checkout in dir.
func programFor(t *testing.T, dir, tree string, packages []string) []byte {
	t.Helper()
	types, err := read(dir, tree, packages)
	if err != nil {
		t.Fatal(err)
	}
	program, err := write(types, packages)
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// compile compiles the program as a package of the module in root, where only the
// compiler sees it.
func compile(t *testing.T, root string, program []byte) (complaint string, err error) {
	t.Helper()
	dir := t.TempDir()
	file, overlay := filepath.Join(dir, "program.go"), filepath.Join(dir, "overlay.json")
	writeFile(t, file, string(program))
	replaced, err := json.Marshal(map[string]any{"Replace": map[string]string{
		filepath.Join(root, "written_for_the_release", "program.go"): file,
	}})
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, overlay, string(replaced))
	cmd := exec.CommandContext(t.Context(), "go", "build", "-gcflags=-e", "-overlay", overlay, "./written_for_the_release")
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	return quoteLines(string(out), program), err
}

// place is where the compiler sees a mistake.
var place = regexp.MustCompile(`program\.go:(\d+):.*`)

// quoteLines adds the lines of the program to what the compiler says of them.
func quoteLines(complaint string, program []byte) string {
	lines := strings.Split(string(program), "\n")
	return place.ReplaceAllStringFunc(complaint, func(said string) string {
		number, err := strconv.Atoi(place.FindStringSubmatch(said)[1])
		if err != nil || number > len(lines) {
			return said
		}
		return said + "\n\t" + lines[number-1]
	})
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
