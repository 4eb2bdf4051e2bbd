package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Bounds of "auto", except on small disks.
const (
	autoLeast = 256 << 20
	autoMost  = 1 << 30
)

var units = []struct {
	name string
	size int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40}, {"", 1}}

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
	if bytes, ok := ParseSize(setting); ok {
		return func(int64) int64 { return bytes }, nil
	}
	return nil, fmt.Errorf("--min-free-space %q: must be a size such as 512MiB, a percentage such as 10%%, auto, or 0 to disable the check", setting)
}

// ParseSize parses a positive number of bytes with an optional unit.
func ParseSize(setting string) (bytes int64, ok bool) {
	for _, unit := range units {
		if number, found := strings.CutSuffix(setting, unit.name); found {
			n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
			return n * unit.size, err == nil && n >= 1 && n <= math.MaxInt64/unit.size
		}
	}
	return 0, false
}
