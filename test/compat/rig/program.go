package rig

import (
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// Program is a command that is built for the tests.
type Program = launch.Program

// The programs, by the package that they are built from. go.mod pins them.
const (
	Conclave         = launch.Conclave
	Etcd     Program = "go.etcd.io/etcd/server/v3"
	Etcdctl  Program = "go.etcd.io/etcd/etcdctl/v3"
	Etcdutl  Program = "go.etcd.io/etcd/etcdutl/v3"
)

// Patience bounds what a loaded machine may take for anything that is quick.
const Patience = 30 * time.Second
