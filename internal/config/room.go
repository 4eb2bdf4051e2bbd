package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/internal/memory"
	"github.com/conclavehq/conclave/internal/text/units"
)

// Bounds of "auto", except on small disks.
const (
	autoLeast = 256 << 20
	autoMost  = 1 << 30
)

// LeastRoom returns a function from the size of a disk to how many bytes must stay free
// on it, or nil if that is not checked.
func (s *Server) LeastRoom() func(total int64) int64 {
	least, err := leastRoom(s.MinFreeSpace)
	if err != nil {
		return nil // Validate returns the error
	}
	if least == nil && s.QuotaBackendBytes > 0 {
		return func(int64) int64 { return 1 << 20 } // the quota needs the check
	}
	return least
}

func leastRoom(setting string) (func(total int64) int64, error) {
	switch {
	case setting == "auto":
		return func(total int64) int64 {
			return min(max(autoLeast, min(total/20, autoMost)), total/4)
		}, nil
	case setting == "0":
		return nil, nil
	}
	if number, ok := strings.CutSuffix(setting, "%"); ok {
		percent, err := strconv.ParseInt(number, 10, 64)
		if err != nil || percent < 1 || percent > 50 {
			return nil, fmt.Errorf("--min-free-space %s: must be 1%% to 50%%", setting)
		}
		return func(total int64) int64 { return total / 100 * percent }, nil
	}
	if bytes, ok := units.Size(setting); ok {
		return func(int64) int64 { return bytes }, nil
	}
	return nil, fmt.Errorf("--min-free-space %q: must be a size such as 512MiB, a percentage such as 10%%, auto, or 0 to disable the check", setting)
}

// Memory returns the node's memory budget.
func (s *Server) Memory() memory.Budget {
	configured, _ := memoryLimit(s.MemoryLimit) // Validate returns the error
	return memory.Divide(memory.Detect(configured))
}

// memoryLimit parses --memory-limit. It returns 0 if the limit is to be detected.
func memoryLimit(setting string) (int64, error) {
	if setting == "auto" || setting == "" {
		return 0, nil
	}
	bytes, ok := units.Size(setting)
	switch {
	case !ok:
		return 0, fmt.Errorf("--memory-limit %q: must be a size such as 512MiB or 2GiB, or auto", setting)
	case bytes < memory.MinLimit:
		return 0, fmt.Errorf("--memory-limit %s: must be at least %dMiB (a number without a unit is in bytes)", setting, memory.MinLimit>>20)
	}
	return bytes, nil
}
