package conclave_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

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
	if err := stop(); err != nil {
		return code, err
	}
	return code, goleak.Find(before) // also after a failure; see leaks.Run
}

func startNode() (url string, stop func() error, err error) {
	cluster, err := profile.Start(profile.Config{Open: true, Size: 1})
	if err != nil {
		return "", nil, err
	}
	return cluster.Nodes[0].ClientURL, cluster.Close, nil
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
