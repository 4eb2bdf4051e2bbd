// Package sandbox keeps the SDK's clients away from real clusters while a test of this process uses a temporary one.
// It imports only the standard library.
package sandbox

import (
	"flag"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// defaultPort is that of a server that a developer has started.
const defaultPort = "7400"

// configured has the ports in the environment with which the process was started, before a test could change it.
var configured = func() map[string]bool {
	ports := make(map[string]bool)
	for endpoint := range strings.SplitSeq(os.Getenv("CONCLAVE_ENDPOINTS"), ",") {
		ports[strings.Trim(endpoint[strings.LastIndexByte(endpoint, ':')+1:], " /")] = true
	}
	return ports
}()

var (
	// open has a function for each temporary cluster, which reports whether endpoints lead to it.
	open  sync.Map
	count atomic.Int64
)

// Enter records a temporary cluster until leave is called.
func Enter(owns func(endpoints []string) bool) (leave func()) {
	open.Store(&owns, owns)
	count.Add(1)
	return func() {
		open.Delete(&owns)
		count.Add(-1)
	}
}

// Active reports whether there is a temporary cluster.
func Active() bool { return count.Load() > 0 }

// TestsBegun is false while a test binary initializes its packages, because it parses its flags after that.
// Active cannot tell whether a test creates a client: a parallel test may start its cluster a moment later.
func TestsBegun() bool { return flag.Parsed() }

// Allows reports whether a client may call its endpoints while Active. Apart from those of temporary clusters, that
// is so for other servers that a test may have started: on this machine, and named by a test.
func Allows(endpoints []string, namedByTest bool) bool {
	for _, owns := range open.Range {
		if owns.(func([]string) bool)(endpoints) {
			return true
		}
	}
	return namedByTest && !slices.ContainsFunc(endpoints, mayBeReal)
}

func mayBeReal(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme == "unix" {
		return err != nil
	}
	return u.Port() == defaultPort || configured[u.Port()] || u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}
