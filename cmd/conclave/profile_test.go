package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// In the production profile, a script's `node` starts the profile's cluster, and every conclave
// command logs in with the role that the manual names for it. A script that cannot run there
// begins with `[profile] skip 'REASON'`.
const (
	// usersVariable has the URL at which a command gets the credentials for its tasks.
	usersVariable = "SCRIPT_USERS"
	// manualVariable has the path of the manual.
	manualVariable = "SCRIPT_MANUAL"
	// alsoVariable is set by a script to a permission that no command line shows, such as
	// that of a guard in a transaction's input.
	alsoVariable = "ALSO_PERMIT"
)

// runInProfile runs the scripts that use a cluster.
func runInProfile(t *testing.T) {
	all, err := filepath.Glob(filepath.Join(scriptDir, "*.txt"))
	if err != nil {
		t.Fatal(err)
	}
	usesCluster, noReason := regexp.MustCompile(`(?m)^node `), regexp.MustCompile(`(?m)^\[profile\] (skip|stop)\s*$`)
	files := slices.DeleteFunc(all, func(file string) bool {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if noReason.Match(text) {
			t.Errorf("%s leaves the profile without a reason", file)
		}
		return !usesCluster.Match(text)
	})
	binary := launch.Conclave.Path(t)
	params := scriptParams()
	params.Dir, params.Files = "", files
	params.Cmds["node"] = func(ts *testscript.TestScript, neg bool, names []string) {
		if neg || len(names) == 0 || len(names) > profile.Nodes {
			ts.Fatalf("usage: node NAME..., with at most %d names", profile.Nodes)
		}
		startProfile(ts, binary, names)
	}
	testscript.Run(t, params)
}

// invocation is what a command sends to get its environment.
type invocation struct {
	Command, Endpoints string
	Tasks              []profile.Task
}

// serveEnvironments responds to an invocation with the variables for its user and its port. The
// runs of each command alternate between the ports. They begin with the etcd port, because the
// default run uses only the client port.
func serveEnvironments(c *profile.Cluster) http.HandlerFunc {
	var mu sync.Mutex
	runs := map[string]int{}
	ports := []string{strings.Join(c.Endpoints(profile.EtcdPort), ","), strings.Join(c.Endpoints(profile.ClientPort), ",")}
	return func(w http.ResponseWriter, r *http.Request) {
		var in invocation
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		// A command may be killed; its user must not stay half created.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), patience)
		defer cancel()
		u, err := c.User(ctx, in.Tasks...)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		env := c.Env(u)
		if slices.Contains(ports, in.Endpoints) { // otherwise the script has chosen them
			mu.Lock()
			env = append(env, "CONCLAVE_ENDPOINTS="+ports[runs[in.Command]%len(ports)])
			runs[in.Command]++
			mu.Unlock()
		}
		fmt.Fprint(w, strings.Join(env, "\n"))
	}
}

// startProfile is startNodes for the profile. The names refer to its first nodes.
func startProfile(ts *testscript.TestScript, binary string, names []string) {
	c, err := profile.Start(profile.Config{Binary: binary})
	ts.Check(err)
	ts.Defer(func() { ts.Check(c.Close()) })
	users := httptest.NewServer(serveEnvironments(c))
	ts.Defer(users.Close)
	manual, err := filepath.Abs(manualPath)
	ts.Check(err)
	ts.Setenv(manualVariable, manual)
	ts.Setenv(usersVariable, users.URL)
	ts.Setenv("CONCLAVE_ENDPOINTS", strings.Join(c.Endpoints(profile.ClientPort), ","))
	for i, name := range names {
		ts.Setenv(name, c.Nodes[i].URL(profile.ClientPort))
		ts.Value(nodesKey{}).(nodes)[name] = c.Nodes[i].Process
	}
}

// scriptMain is the conclave program of scripts.
func scriptMain() {
	if url := os.Getenv(usersVariable); url != "" {
		if err := assumeRole(url, os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, "production profile:", err)
			os.Exit(99)
		}
	}
	main()
}

// assumeRole sets the certificate, the user and the port for a command line, unless that names an
// endpoint outside the profile.
func assumeRole(url string, args []string) error {
	roles, err := readRoles(os.Getenv(manualVariable))
	if err != nil {
		return err
	}
	a := cli.New(nil, nil, nil, nil)
	cmd := parseCommand(a, args)
	if to := cmd.Flags().Lookup("to"); strings.Contains(fmt.Sprint(a.Endpoints()), "http://") || to != nil && to.Changed && strings.Contains(to.Value.String(), "http://") {
		return nil
	}
	tasks := roles.tasks(cmd)
	if also := os.Getenv(alsoVariable); also != "" {
		tasks = append(tasks, profile.Task(also))
	}
	body, err := json.Marshal(invocation{Command: commandName(cmd), Endpoints: strings.Join(a.Endpoints(), ","), Tasks: tasks})
	if err != nil {
		return err
	}
	res, err := (&http.Client{Timeout: patience}).Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(res.Body); err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("creating the user: %s", body)
	}
	for variable := range strings.SplitSeq(string(body), "\n") {
		name, value, _ := strings.Cut(variable, "=")
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return nil
}
