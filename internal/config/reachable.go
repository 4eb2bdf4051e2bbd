package config

import (
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// Reachable returns the URLs for others. A node may listen on all addresses, as in
// http://0.0.0.0:7400, but to a client that means the client's own machine. So such
// a host becomes that of known, a URL of this node that others use, or the first address
// of this machine that is not a loopback address. Nobody else reaches a socket of this machine.
func Reachable(urls []string, known string) []string {
	var out []string
	for _, raw := range urls {
		if isSocket(raw) {
			continue
		}
		u, err := url.Parse(raw)
		if err == nil && everywhere(u.Hostname()) {
			u.Host = net.JoinHostPort(ownHost(known), u.Port())
			raw = u.String()
		}
		out = append(out, raw)
	}
	return out
}

// everywhere reports whether a host to listen on means all addresses.
func everywhere(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}

func ownHost(known string) string {
	if u, err := url.Parse(known); err == nil && !everywhere(u.Hostname()) && !loopback(u.Hostname()) {
		return u.Hostname()
	}
	addresses, _ := net.InterfaceAddrs() // without any, only this machine has clients
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			return network.IP.String()
		}
	}
	return "127.0.0.1"
}

// Remote reports whether other machines can reach the host of a URL.
func Remote(raw string) bool {
	u, err := url.Parse(raw)
	return err == nil && !loopback(u.Hostname()) && !isSocket(raw)
}

func loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// Hosts returns the host names in lists of URLs.
func Hosts(lists ...string) (hosts []string) {
	for _, raw := range URLs(strings.Join(lists, ",")) {
		if u, err := url.Parse(raw); err == nil && u.Host != "" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

// AnsweredHosts returns the host names for which HTTP requests are answered, none for all.
func (s *Server) AnsweredHosts() []string {
	if s.HostWhitelist == "*" || s.HostWhitelist == "" {
		return nil
	}
	return strings.Split(strings.ReplaceAll(s.HostWhitelist, " ", ""), ",")
}
