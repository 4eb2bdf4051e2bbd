package conformance

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// releasedSource returns a copy of what the release's packages are built from. It uses the checkout's
// node_modules.
func releasedSource(t *testing.T) string {
	source, root := launch.Source(t, launch.LastRelease()), t.TempDir()
	for _, dir := range []string{"clients", "proto"} {
		testkit.Must(t, os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join(source, dir))))
	}
	const modules = "clients/typescript/node_modules"
	testkit.Must(t, os.Symlink(absolute(t, filepath.Join(checkout, modules)), filepath.Join(root, modules)))
	return root
}

// The last release's examples run against the current server with the released packages and with the
// current ones, which have all of the names in its manual.
func TestReleasedClients(t *testing.T) {
	testtier.Full(t)
	release := releasedSource(t)
	c, _ := productionCluster(t)
	for name, language := range map[string]struct {
		install           func(t *testing.T, source, examples string) installation
		incompatibilities func(t *testing.T, old, current installation, manual string) string
		// addName adds the public function "planted" to an installation, to test the comparison itself.
		addName func(t *testing.T, to installation)
	}{
		"python":     {installWheel, pythonIncompatibilities, addPythonName},
		"typescript": {installNPM, typeScriptIncompatibilities, addTypeScriptName},
	} {
		t.Run(name, func(t *testing.T) {
			old, current := language.install(t, release, release), language.install(t, checkout, release)
			working := maps.Clone(examples)
			maps.DeleteFunc(working, func(example string, _ func(*rig) bool) bool {
				return manual.IsException("clients/" + name + "/examples/" + example)
			})
			t.Run("released package", func(t *testing.T) { runExamples(t, c, old, working) })
			t.Run("current package", func(t *testing.T) { runExamples(t, c, current, working) })
			t.Run("flow control and limits", func(t *testing.T) {
				like := clients[slices.IndexFunc(clients, func(c *client) bool { return c.name == name })]
				released := &client{dir: filepath.Join(release, "clients", name), build: like.build, run: like.run}
				for _, name := range []string{"WorkerObeysFlowControl", "NewWorkerOverQuota", "FailureOverQuota"} {
					r := newRig(t, c, newNamespace(t, c), released, released.driver(t))
					if failure := r.play(cases[name]); failure != "" {
						t.Errorf("%s: %s\n%s", name, failure, r.report())
					}
				}
			})
			t.Run("documented names", func(t *testing.T) {
				text := releasedManual(t, name)
				if found := language.incompatibilities(t, old, current, text); found != "" {
					t.Errorf("programs for the release would break:\n%s", found)
				}
				language.addName(t, current)
				if found := language.incompatibilities(t, current, old, "planted"); !strings.Contains(found, "planted") {
					t.Errorf("the check misses a name that the release lacks:\n%s", found)
				}
				if found := language.incompatibilities(t, current, old, "other"); strings.Contains(found, "planted") {
					t.Errorf("the check compares a name that is not documented:\n%s", found)
				}
			})
		})
	}
}

// releasedManual returns the text of the last release's pages for users, and of a client's README.
func releasedManual(t *testing.T, client string) string {
	var text strings.Builder
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/recipes/*.md", "docs/start/*.md", "clients/" + client + "/README.md"} {
		for _, page := range testkit.Value(filepath.Glob(filepath.Join(launch.Source(t, launch.LastRelease()), pattern)))(t) {
			text.Write(testkit.Value(os.ReadFile(page))(t))
		}
	}
	return text.String()
}

func (i installation) extend(t *testing.T, name, text string) {
	i.write(t, name, string(testkit.Value(os.ReadFile(filepath.Join(i.dir, name)))(t))+text)
}

func addPythonName(t *testing.T, to installation) {
	to.extend(t, "site/conclave/__init__.py", "\ndef planted() -> None: ...\n__all__ = [*__all__, \"planted\"]\n")
}

func addTypeScriptName(t *testing.T, to installation) {
	const dist = "node_modules/@conclavehq/client/dist/"
	to.write(t, dist+"planted.d.ts", "export declare function planted(): void;\n")
	to.extend(t, dist+"index.d.ts", "\nexport { planted } from \"./planted.js\";\n")
}

func pythonIncompatibilities(t *testing.T, old, current installation, manual string) string {
	cmd := exec.Command("python3", "-B", "testdata/compatible.py", filepath.Join(old.dir, "site"), filepath.Join(current.dir, "site"))
	cmd.Stdin = strings.NewReader(manual)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

var (
	// hidden matches the members that make a class incompatible with any other declaration of it.
	hidden = regexp.MustCompile(`(?m)^ +(#private|private |protected ).*$`)
	// provided matches the types of values that a program gets from the package and may pass back: holds,
	// sessions and jobs in options, and reasons, which are an open set.
	provided = regexp.MustCompile(`(\?: (?:readonly )?)(Hold|Session|Job)\b|(: )(Reason)\b`)
	// heldArguments matches the fence's type of such values, and each name in it.
	heldArguments, heldName = regexp.MustCompile(`(?m)^type Holds = .*$`), regexp.MustCompile(`\b(Hold|Term)\b`)
	alias                   = regexp.MustCompile(`(?m)^export type (\w+) = .*$`)
	exportList              = regexp.MustCompile(`export (type )?\{([^}]*)\} from "\./(.*)\.js"`)
	declaration             = `(?m)^export (?:declare )?(?:abstract )?(class|interface|type|function|const) %s\b(<)?`
)

// copyDeclarations copies the declarations of an installed package, without the hidden members. The
// provided and the excepted types become those of the sibling directory "current".
func copyDeclarations(t *testing.T, from installation, to string) {
	dist := os.DirFS(filepath.Join(from.dir, "node_modules/@conclavehq/client/dist"))
	testkit.Must(t, fs.WalkDir(dist, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".d.ts") {
			return err
		}
		text, err := fs.ReadFile(dist, name)
		testkit.Must(t, err)
		testkit.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o700))
		if name == "new-job.d.ts" { // a complete request comes from the installed package, and so has its new fields
			text = []byte(strings.ReplaceAll(string(text), `"./gen/`, `"../current/gen/`))
		}
		current := strings.Repeat("../", strings.Count(name, "/")+1) + "current/index.js"
		text = provided.ReplaceAll(text, []byte(`${1}${3}import("`+current+`").${2}${4}`))
		text = heldArguments.ReplaceAllFunc(text, func(line []byte) []byte { return heldName.ReplaceAll(line, []byte(`import("`+current+`").$1`)) })
		for _, found := range alias.FindAllSubmatch(text, -1) {
			if filepath.Base(to) != "current" && manual.IsException(string(found[1])) {
				module := strings.TrimSuffix(current, "index.js") + strings.TrimSuffix(name, ".d.ts") + ".js"
				text = bytes.Replace(text, found[0], fmt.Appendf(nil, "export type %s = import(%q).%[1]s;", found[1], module), 1)
			}
		}
		return os.WriteFile(filepath.Join(to, name), hidden.ReplaceAll(text, nil), 0o600)
	}))
}

// typeScriptAssertions returns a program that compiles if ./current can replace the declarations in dir that
// the manual names.
func typeScriptAssertions(t *testing.T, dir, manual string) string {
	words := slices.Compact(slices.Sorted(slices.Values(regexp.MustCompile(`\w+`).FindAllString(manual, -1))))
	read := func(module string) string {
		text, err := os.ReadFile(filepath.Join(dir, module+".d.ts"))
		testkit.Must(t, err)
		return string(text)
	}
	var program strings.Builder
	program.WriteString(`import type * as Old from "./old/index.js";
import type * as Current from "./current/index.js";
declare function assignable<To, From extends To>(): void;
type Documented = "` + strings.Join(words, `" | "`) + `";
`)
	for _, list := range exportList.FindAllStringSubmatch(read("index"), -1) {
		for name := range strings.SplitSeq(list[2], ",") {
			name, typeOnly := strings.CutPrefix(strings.TrimSpace(name), "type ")
			if !slices.Contains(words, name) {
				continue
			}
			found := regexp.MustCompile(fmt.Sprintf(declaration, name)).FindStringSubmatch(read(list[3]))
			if found == nil {
				t.Fatalf("%s.d.ts does not declare %s", list[3], name)
			}
			if !typeOnly && list[1] == "" {
				fmt.Fprintf(&program, "assignable<typeof Old.%s, typeof Current.%[1]s>();\n", name)
			}
			if found[1] == "function" || found[1] == "const" {
				continue
			}
			if found[2] != "" {
				name += "<any>"
			}
			fmt.Fprintf(&program, "assignable<keyof Current.%s, keyof Old.%[1]s & Documented>();\n", name)
			if found[1] == "type" || strings.Contains(name, "Options") { // applications make these
				fmt.Fprintf(&program, "assignable<Current.%s, Old.%[1]s>();\n", name)
			} else {
				fmt.Fprintf(&program, "assignable<Old.%s, Current.%[1]s>();\n", name)
			}
		}
	}
	return program.String()
}

func typeScriptIncompatibilities(t *testing.T, old, current installation, manual string) string {
	dir := filepath.Join(current.dir, "compatible") // its parent has the package's dependencies
	copyDeclarations(t, old, filepath.Join(dir, "old"))
	copyDeclarations(t, current, filepath.Join(dir, "current"))
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "check.ts"), []byte(typeScriptAssertions(t, filepath.Join(dir, "old"), manual)), 0o600))
	if err := compile(t, dir, "--noEmit", "--skipLibCheck", "check.ts"); err != nil {
		return err.Error()
	}
	return ""
}
