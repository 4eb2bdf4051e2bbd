//go:build !linux

package system

import (
	"errors"
	"os/exec"
	"time"
)

func endWithParent(*exec.Cmd) {}

// ProcessCPU needs Linux.
func ProcessCPU(int) (time.Duration, error) { return 0, errors.ErrUnsupported }

func settleDisk() {}
