package profile

import (
	"fmt"
	"os"
	"strings"
)

// MemoryLimit is the limit of each node, in bytes.
const MemoryLimit = 512 << 20

// MemoryEnv returns the variable that sets MemoryLimit. The releases do not have --memory-limit.
func MemoryEnv() string { return fmt.Sprint("GOMEMLIMIT=", MemoryLimit) }

// AnonymousBytes returns the node's anonymous resident memory. It needs Linux.
func (n *Node) AnonymousBytes() (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kib int64
	_, err = fmt.Sscan(rest, &kib)
	return kib << 10, err
}
