package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// importable returns the packages that programs may import from a release, by their paths in
// the module.
func importable(t *testing.T, release string) (packages []string) {
	t.Helper()
	if release == firstRelease { // the guarantee covers only these of its packages
		return []string{"sdk", "embed", "conclavetest"}
	}
	out, err := launch.Go(launch.Source(t, release), "list", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for path := range strings.FieldsSeq(string(out)) {
		if name := strings.TrimPrefix(path, module+"/"); !strings.HasPrefix(name, "test/") && !strings.Contains(path+"/", "/internal/") {
			packages = append(packages, name)
		}
	}
	if !slices.Contains(packages, "sdk") {
		t.Fatalf("the release has the packages %v", packages)
	}
	return packages
}

// Promise U1: a program that uses every exported name of a release compiles against
// the tree.
func TestProgramsCompile(t *testing.T) {
	testtier.Full(t)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	eachRelease(t, func(t *testing.T, release string) {
		source, packages := launch.Source(t, release), importable(t, release)
		program := programFor(t, source, root, packages)
		t.Logf("%d packages, %d lines", len(packages), strings.Count(string(program), "\n"))
		if out, err := compile(t, root, program); err != nil {
			t.Errorf("a program written for %s does not compile: %v\n%s", release, err, out)
		}
	})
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
	cmd := launch.Go(root, "build", "-gcflags=-e", "-overlay", overlay, "./written_for_the_release")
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
