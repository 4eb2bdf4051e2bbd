package conformance

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// recipePages have blocks that run in their order, in a namespace for each page and language.
var recipePages = strings.Fields("barrier counter election flow jobs kv lease locks mutex partition patterns queue rate registry schedule transfer")

// endless marks a block that passes when it has printed a line. Any other must exit with code 0.
const endless = "runs until it is stopped"

// snippet is a block of a page. place is its file and line.
type snippet struct{ name, page, text, place string }

// blocksOf returns the blocks of a file in a language, without the exceptions.
func blocksOf(t *testing.T, v manual.Version, page, file, language string) (all []snippet) {
	text := string(testkit.Value(os.ReadFile(filepath.Join(v.Root, file)))(t))
	for i, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatchIndex(text, -1) {
		if place := fmt.Sprint(file, ":", 1+strings.Count(text[:m[2]], "\n")); !v.Excepts(place) {
			all = append(all, snippet{fmt.Sprintf("%s_%d", page, i+1), page, text[m[2]:m[3]], place})
		}
	}
	return all
}

func snippets(t *testing.T, v manual.Version, language string) (all []snippet) {
	for _, page := range recipePages {
		if page == "jobs" && language == "python" {
			continue // they depend on each other; clients/python/tests/test_follow.py runs them
		}
		file := "docs/recipes/" + page + ".md"
		if _, err := os.Stat(filepath.Join(v.Root, file)); err != nil && page == "patterns" && v.Root != absolute(t, checkout) {
			continue // the last release lacks it
		}
		all = append(all, blocksOf(t, v, page, file, language)...)
	}
	return all
}

func (i installation) write(t *testing.T, name, text string) {
	testkit.Must(t, os.WriteFile(filepath.Join(i.dir, name), []byte(text), 0o700))
}

// builders turn the snippets of a language into programs.
var builders = map[string]func(*testing.T, []snippet) installation{
	"go":   buildGoSnippets,
	"java": buildJavaSnippets,
	"python": func(t *testing.T, all []snippet) installation {
		env := []string{"PYTHONPATH=" + absolute(t, checkout+"/clients/python/src")}
		i := installation{t.TempDir(), env, func(name string) []string { return []string{"python3", "-u", name + ".py"} }}
		for _, s := range all {
			i.write(t, s.name+".py", "import conclave\nclient, work = conclave.Client(), print\n"+s.text+"client.close()\n")
		}
		return i
	},
	"ts": func(t *testing.T, all []snippet) installation {
		const prelude = `import { Conclave } from "@conclavehq/client";
const client = new Conclave();
const work = async (..._: unknown[]) => console.log("work");
`
		i, files := installNPM(t, checkout, checkout), []string(nil)
		for _, s := range all {
			files = append(files, "examples/"+s.name+".ts")
			imports := regexp.MustCompile(`^(import .*\n)*`).FindString(s.text)
			i.write(t, files[len(files)-1], imports+prelude+"{\n"+s.text[len(imports):]+"}\nawait client.close();\n")
		}
		testkit.Must(t, compile(t, i.dir, files...))
		return i
	},
	"sh": func(t *testing.T, all []snippet) installation {
		env := []string{manual.Path(t, map[string]string{"conclave": launch.Conclave.Path(t)})}
		i := installation{t.TempDir(), env, func(name string) []string { return []string{"bash", "-euo", "pipefail", name} }}
		for _, s := range all {
			for _, program := range regexp.MustCompile(`\./[\w-]+`).FindAllString(s.text, -1) {
				i.write(t, program, "#!/bin/sh\necho work\n")
			}
			if last := strings.LastIndex(s.text, "conclave "); strings.Contains(s.text, endless) {
				s.text = "{ :\n" + s.text[:last] + "} >/dev/null\nexec " + s.text[last:]
			}
			i.write(t, s.name, s.text)
		}
		return i
	},
}

const goPrelude = `package main
import ("context"; "errors"; "fmt"; "net/http"; "os"; "time"; conclave "github.com/conclavehq/conclave/sdk")
var (ctx = context.Background(); c *conclave.Client; s *conclave.Session; err error; snippets = map[string]func() error{})
var _ http.Client // only the examples of 0.7.0 use this import
func work(context.Context, ...any) error { fmt.Println("work"); return nil }
func check(err error) { if err != nil { panic(err) } }
func main() {
	c, err = conclave.Dial(ctx, nil, conclave.FromEnv()); check(err)
	s, err = c.NewSession(ctx); check(err)
	check(snippets[os.Args[1]]())
	check(s.Close(ctx))
	check(c.Close())
}
`

func buildGoSnippets(t *testing.T, all []snippet) installation {
	source, declared := goPrelude, regexp.MustCompile(`(?m)^([a-z]+), err :=`)
	for _, s := range all {
		for _, match := range declared.FindAllStringSubmatch(s.text, -1) {
			s.text += "_ = " + match[1] + "\n"
		}
		source += fmt.Sprintf("func init() { snippets[%q] = func() error {\n//line %[1]s:1\n%sreturn err\n} }\n", s.name, s.text)
	}
	dir := t.TempDir()
	i := installation{dir, nil, func(name string) []string { return []string{filepath.Join(dir, "main"), name} }}
	i.write(t, "main.go", source)
	testkit.Must(t, run(launch.Go(checkout, "build", "-o", dir, filepath.Join(dir, "main.go"))))
	return i
}

func TestRecipePages(t *testing.T) {
	testtier.Full(t)
	manual.EachVersion(t, runRecipePages)
}

func runRecipePages(t *testing.T, v manual.Version) {
	c := openCluster(t)
	users := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(users.Close)
	for language, build := range builders {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			all, namespaces := snippets(t, v, language), map[string]string{}
			programs := build(t, all)
			for _, s := range all {
				if namespaces[s.page] == "" {
					namespaces[s.page] = newNamespace(t, c)
				}
				t.Run(s.name, func(t *testing.T) {
					if s.page == "registry" {
						session, err := c.dial(t, namespaces[s.page]).NewSession(t.Context())
						testkit.Must(t, err)
						_, err = session.Register(t.Context(), conclave.Instance{Service: "users", ID: s.name, Address: users.Listener.Addr().String()})
						testkit.Must(t, err)
					}
					var parties sync.WaitGroup
					for range max(1, map[string]int{"barrier": 3}[s.page]) {
						parties.Go(func() { s.run(t, programs.inNamespace(c, namespaces[s.page], s.name)) })
					}
					parties.Wait()
				})
			}
		})
	}
}

func (s snippet) run(t *testing.T, cmd *exec.Cmd) {
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.StdoutPipe()
	if err = cmp.Or(err, cmd.Start()); err != nil {
		t.Error(err)
		return
	}
	defer time.AfterFunc(launch.Patience, func() { _ = cmd.Process.Kill() }).Stop()
	if strings.Contains(s.text, endless) {
		_, err = bufio.NewReader(out).ReadString('\n')
		err = cmp.Or(err, cmd.Process.Kill())
		_ = cmd.Wait() // it was killed
	} else {
		_, err = io.Copy(io.Discard, out)
		err = cmp.Or(err, cmd.Wait())
	}
	if err != nil {
		t.Errorf("%s\n%s\n%v\n%s", s.place, s.text, err, &problems)
	}
}
