package main

import (
	"os"
	"os/exec"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

type nodesKey struct{}

// nodes are the server processes of one script, by name.
type nodes map[string]*launch.Process

// startNodes is `node NAME...`: it starts a cluster of these nodes, with their data in
// $WORK/NAME, and waits until all serve. It sets CONCLAVE_ENDPOINTS, and $NAME to each
// client URL and $NAME_peer to that for the other nodes. NAME@ZONE also sets a node's zone.
func startNodes(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: node NAME...")
	}
	zones := make([]string, len(args))
	for i := range args {
		args[i], zones[i], _ = strings.Cut(args[i], "@")
	}
	program, err := lookProgram(ts)
	ts.Check(err)
	c, err := profile.PrepareIn(ts.MkAbs("."), profile.Config{Open: true, Binary: program, Names: args})
	ts.Check(err)
	ts.Defer(func() { ts.Check(c.Close()) })
	ts.Setenv("CONCLAVE_ENDPOINTS", strings.Join(c.Endpoints(profile.ClientPort), ","))

	all := ts.Value(nodesKey{}).(nodes)
	for i, n := range c.Nodes {
		ts.Setenv(n.Name, n.ClientURL)
		ts.Setenv(n.Name+"_peer", n.PeerURL)
		if zones[i] != "" {
			n.Flags = []string{"--zone", zones[i]}
		}
		n.Env = []string{"PATH=" + ts.Getenv("PATH"), "HOME=" + ts.Getenv("HOME"), "TMPDIR=" + ts.Getenv("TMPDIR")}
		ts.Check(n.Start())
		all[n.Name] = n.Process
	}
	for _, name := range args {
		ts.Check(all[name].WaitReady())
	}
}

// address is `address NAME`: it sets $NAME and $NAME_peer to free URLs for a node that the
// script starts itself.
func address(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: address NAME")
	}
	urls := launch.URLs(2)
	ts.Setenv(args[0], urls[0])
	ts.Setenv(args[0]+"_peer", urls[1])
}

// stopNode is `kill-node NAME...`: it kills nodes.
func stopNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: kill-node NAME...")
	}
	for _, name := range args {
		ts.Value(nodesKey{}).(nodes).kill(name)
	}
}

func (n nodes) kill(name string) {
	if process := n[name]; process != nil {
		delete(n, name)
		process.Kill()
	}
}

// lookProgram returns the path of the program that scripts run.
func lookProgram(ts *testscript.TestScript) (string, error) {
	for _, dir := range strings.Split(ts.Getenv("PATH"), string(os.PathListSeparator)) {
		path := dir + string(os.PathSeparator) + "conclave"
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			return path, nil
		}
	}
	return "", exec.ErrNotFound
}
