package connection

import (
	"context"
	"encoding/hex"
	"net"
	"net/http"
	"strings"
)

// unixScheme begins the URL of a socket on this machine; the path follows.
const unixScheme = "unix://"

// IsSocket reports whether an endpoint is a socket on this machine.
func IsSocket(endpoint string) bool {
	return strings.HasPrefix(endpoint, unixScheme) && endpoint != unixScheme
}

// socketHost ends the hosts that stand for sockets: a URL for HTTP has no place for their paths.
const socketHost = ".socket"

// Address returns the URL by which HTTP finds the node at an endpoint.
func Address(endpoint string) string {
	if path, ok := strings.CutPrefix(endpoint, unixScheme); ok {
		return "http://" + hex.EncodeToString([]byte(path)) + socketHost
	}
	return endpoint
}

// socketOf returns the path of the socket that a host stands for.
func socketOf(host string) (path string, ok bool) {
	encoded, ok := strings.CutSuffix(host, socketHost)
	decoded, err := hex.DecodeString(encoded)
	return string(decoded), ok && err == nil
}

// noKeepAlive is the key of a context value that turns off the TCP keepalive probes of a new connection.
type noKeepAlive struct{}

// dial connects to a host and port, or to the socket that the host stands for.
func (p *Pool) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, err := net.SplitHostPort(address); err == nil {
		if path, ok := socketOf(host); ok {
			network, address = "unix", path
		}
	}
	dialer := *p.dialer
	if ctx.Value(noKeepAlive{}) != nil {
		dialer.KeepAlive = -1
	}
	return dialer.DialContext(ctx, network, address)
}

// nameHost names the host of a request to a socket as other programs do.
func nameHost(req *http.Request) {
	if _, ok := socketOf(req.URL.Host); ok {
		req.Host = "localhost"
	}
}
