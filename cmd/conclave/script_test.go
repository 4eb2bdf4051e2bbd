package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestMain(m *testing.M) {
	if profile.Selected() { // the other tests would only repeat the default run
		if err := flag.Set("test.run", "^TestScripts$"); err != nil {
			panic(err)
		}
	}
	testscript.Main(m, map[string]func(){"conclave": scriptMain, "etcdctl": scriptMain})
}

const scriptDir = "testdata/script"

// patience bounds everything that a script waits for.
const patience = 30 * time.Second

// TestScripts runs the real program against real server processes. The scripts' own
// commands are below and in node_test.go; profile_test.go describes the production profile.
func TestScripts(t *testing.T) {
	if profile.Selected() {
		runInProfile(t)
		return
	}
	params := scriptParams()
	if testing.Short() {
		params.Dir, params.Files = "", []string{scriptDir + "/values.txt", scriptDir + "/complete.txt"}
	}
	testscript.Run(t, params)
}

func scriptParams() testscript.Params {
	return testscript.Params{
		Dir:                 scriptDir,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			testtier.Timed(env.T().(testing.TB)) // the commands have timeouts, and their sessions expire
			env.Values[nodesKey{}] = nodes{}
			env.Setenv("USER", "tester")
			return nil
		},
		Condition: func(name string) (bool, error) {
			if name != "profile" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return profile.Selected(), nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"node":       startNodes,
			"plain-node": startNodes, // outside the profile
			"kill-node":  stopNode,
			"address":    address,
			"fails":      fails,
			"await":      await,
			"retry":      retry,
			"capture":    capture,
			"fetch":      fetch,
		},
	}
}

// fails is `fails CODE COMMAND...`: it checks the exit code, and that standard error has
// one line.
func fails(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: fails CODE COMMAND...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	err = ts.Exec(args[1], args[2:]...)
	var ended *exec.ExitError
	if !errors.As(err, &ended) || ended.ExitCode() != want {
		ts.Fatalf("ended with %v; want exit code %d", err, want)
	}
	complaint := ts.ReadFile("stderr")
	if !strings.HasPrefix(complaint, "conclave: ") || strings.Count(complaint, "\n") != 1 || strings.Contains(complaint, ". ") {
		ts.Fatalf("standard error is not one sentence:\n%s", complaint)
	}
}

// retry is `retry PATTERN COMMAND...`: it runs a command until its standard
// output matches.
func retry(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: retry PATTERN COMMAND...")
	}
	want, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	if !testkit.Poll(patience, func() bool {
		err = ts.Exec(args[1], args[2:]...)
		return want.MatchString(ts.ReadFile("stdout"))
	}) {
		ts.Fatalf("it never printed what matches %q; it ended with %v", args[0], err)
	}
}

// await is `await FILE [TEXT]`: it waits until a program in the background has written the
// text, or any line, to a file.
func await(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 2 {
		ts.Fatalf("usage: await FILE [TEXT]")
	}
	file, want := ts.MkAbs(args[0]), "\n"
	if len(args) == 2 {
		want = args[1]
	}
	var text []byte
	if !testkit.Poll(patience, func() bool {
		text, _ = os.ReadFile(file) // may not be there yet
		return strings.Contains(string(text), want)
	}) {
		ts.Fatalf("%s never contained %q; it is:\n%s", args[0], want, text)
	}
}

// capture is `capture VARIABLE [N]`: it sets an environment variable to the output of the
// last command, or to its N-th word.
func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 2 {
		ts.Fatalf("usage: capture VARIABLE [N]")
	}
	value := strings.TrimSpace(ts.ReadFile("stdout"))
	if len(args) == 2 {
		n, err := strconv.Atoi(args[1])
		ts.Check(err)
		words := strings.Fields(value)
		if n < 1 || n > len(words) {
			ts.Fatalf("there is no word %d in %q", n, value)
		}
		value = words[n-1]
	}
	ts.Setenv(args[0], value)
}

// fetch is `[!] fetch URL`: it prints the response.
func fetch(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: fetch URL")
	}
	answer, err := http.Get(args[0])
	if err == nil {
		defer answer.Body.Close()
		_, err = io.Copy(ts.Stdout(), answer.Body)
	}
	if err == nil && answer.StatusCode != http.StatusOK {
		err = errors.New(answer.Status)
	}
	if neg && err == nil {
		ts.Fatalf("%s answers", args[0])
	}
	if !neg {
		ts.Check(err)
	}
}
