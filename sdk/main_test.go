package conclave_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"go.uber.org/goleak"

	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// endpoints are those of a node that all examples share, so each uses different names. It is a process,
// because the tests of this package must not import the server (see package servertest).
var endpoints []string

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	before, start := goleak.IgnoreCurrent(), startNode
	if profile.Selected() {
		start = startProduction
	}
	url, stop, err := start()
	if err != nil {
		return 0, err
	}
	endpoints = []string{url}
	code = m.Run()
	if err := stop(); err != nil || code != 0 {
		return code, err
	}
	return 0, goleak.Find(before)
}

func startNode() (url string, stop func() error, err error) {
	binary, err := launch.Conclave.Find()
	if err != nil {
		return "", nil, err
	}
	dir, err := os.MkdirTemp("", "conclave-sdk")
	if err != nil {
		return "", nil, err
	}
	urls := launch.URLs(2)
	node, err := launch.Start(exec.Command(binary, launch.AloneArgs(dir, urls[0], urls[1])...))
	if err != nil {
		return "", nil, errors.Join(err, os.RemoveAll(dir))
	}
	stop = func() error {
		node.Kill()
		return os.RemoveAll(dir)
	}
	if err := node.WaitReady(); err != nil {
		return "", nil, errors.Join(err, stop())
	}
	return urls[0], stop, nil
}

func startProduction() (url string, stop func() error, err error) {
	cluster, err := profile.Start(profile.Config{})
	if err != nil {
		return "", nil, err
	}
	url, stopSidecar, err := cluster.Sidecar(cluster.Endpoints(profile.EtcdPort)[0], profile.Root())
	if err != nil {
		return "", nil, errors.Join(err, cluster.Close())
	}
	return url, func() error {
		stopSidecar()
		return cluster.Close()
	}, nil
}
