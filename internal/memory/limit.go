// Package memory finds a node's memory limit and divides it among the node's buffers, queues and
// in-memory state. All sizes that depend on the limit are decided here.
package memory

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime/debug"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

// MinLimit is the smallest limit that a node can stay within.
const MinLimit = 128 * mib

// Source says where a limit comes from.
type Source string

// The sources, in order of precedence.
const (
	FromSetting Source = "--memory-limit"
	FromRuntime Source = "GOMEMLIMIT"
	FromCgroup  Source = "cgroup"
	NoLimit     Source = "none"
)

// Limit is how much memory a node may use.
type Limit struct {
	// Bytes is 0 if no limit is known.
	Bytes  int64
	Source Source
	// Warnings are problems that the operator should act on.
	Warnings []string
}

// runtimeLimit is GOMEMLIMIT as the runtime parsed it, before TuneGC changes it.
var runtimeLimit = debug.SetMemoryLimit(-1)

// Detect returns the limit of this process: configured if that is positive, else GOMEMLIMIT, else
// the limit of its cgroup.
func Detect(configured int64) Limit { return detect(configured, runtimeLimit, os.DirFS("/")) }

func detect(configured, runtime int64, root fs.FS) Limit {
	limit := Limit{Source: NoLimit}
	cgroup, err := cgroupLimit(root)
	switch {
	case configured > 0:
		limit = Limit{Bytes: configured, Source: FromSetting}
	case runtime > 0 && runtime != math.MaxInt64:
		limit = Limit{Bytes: runtime, Source: FromRuntime}
	case cgroup > 0:
		limit = Limit{Bytes: cgroup, Source: FromCgroup}
	case err != nil:
		limit.warn("cannot read the memory limit of the cgroup: %v; set --memory-limit", err)
	}
	if cgroup > 0 && limit.Bytes > cgroup {
		limit.warn("%s is %d MiB, but the cgroup allows only %d MiB, so the kernel may kill the node: lower the former or raise the latter",
			limit.Source, limit.Bytes/mib, cgroup/mib)
	}
	if limit.Bytes > 0 && limit.Bytes < MinLimit {
		limit.warn("the memory limit (%s) is %d MiB, but a node under load needs at least %d MiB: raise the limit",
			limit.Source, limit.Bytes/mib, MinLimit/mib)
	}
	return limit
}

func (l *Limit) warn(format string, args ...any) {
	l.Warnings = append(l.Warnings, fmt.Sprintf(format, args...))
}
