package config

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// Endpoint is what a URL says.
type Endpoint struct {
	// Address is its host:port or, with Unix, the path of a socket on this machine.
	Address string
	// TLS is set for https and unixs.
	TLS bool
	// Unix is set for unix and unixs.
	Unix bool
}

// socket reads the URL of a Unix socket: unix://PATH or unix:PATH, or the same with unixs for TLS.
func socket(raw string) (e Endpoint, ok bool) {
	scheme, path, _ := strings.Cut(raw, ":")
	e = Endpoint{Address: strings.TrimPrefix(path, "//"), Unix: true, TLS: scheme == "unixs"}
	return e, (scheme == "unix" || scheme == "unixs") && e.Address != ""
}

func isSocket(raw string) bool {
	_, ok := socket(raw)
	return ok
}

// URL returns the endpoint as a URL.
func (e Endpoint) URL() string {
	switch {
	case e.Unix && e.TLS:
		return "unixs://" + e.Address
	case e.Unix:
		return "unix://" + e.Address
	case e.TLS:
		return "https://" + e.Address
	}
	return "http://" + e.Address
}

// Endpoints reads a comma-separated list of http and https URLs.
func Endpoints(list string) ([]Endpoint, error) { return endpointsOf(list, false) }

// Listening reads a comma-separated list of URLs to serve clients on: also unix:///run/node.sock
// or, as etcd has it, unix://localhost:2379 for a file of that name.
func Listening(list string) ([]Endpoint, error) { return endpointsOf(list, true) }

func endpointsOf(list string, sockets bool) ([]Endpoint, error) {
	var endpoints []Endpoint
	for _, raw := range URLs(list) {
		if e, ok := socket(raw); ok {
			if !sockets {
				return nil, fmt.Errorf("%q: Unix sockets are supported for clients only, not for peers: use an http:// or https:// URL, such as http://127.0.0.1:2380", raw)
			}
			endpoints = append(endpoints, e)
			continue
		}
		u, err := url.Parse(raw)
		if err != nil || u.Host == "" || (u.Path != "" && u.Path != "/") {
			return nil, fmt.Errorf("%q is not a URL such as http://127.0.0.1:7400", raw)
		}
		if u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("%q: only http:// and https:// URLs are supported", raw)
		}
		host, port, err := net.SplitHostPort(u.Host)
		if err != nil || port == "" {
			return nil, fmt.Errorf("%q has no port, such as %s://%s:7400", raw, u.Scheme, u.Host)
		}
		endpoints = append(endpoints, Endpoint{Address: net.JoinHostPort(host, port), TLS: u.Scheme == "https"})
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("no URL given")
	}
	return endpoints, nil
}

// Port is an address to listen on, for http and https URLs or both, or a socket on this machine.
type Port struct {
	Address          string
	Plain, TLS, Unix bool
}

// Ports returns the addresses of URLs. An http and an https URL may share one, as in etcd.
func Ports(endpoints []Endpoint) []Port {
	var ports []Port
	for _, e := range endpoints {
		i := slices.IndexFunc(ports, func(p Port) bool { return p.Address == e.Address && p.Unix == e.Unix })
		if i < 0 {
			i = len(ports)
			ports = append(ports, Port{Address: e.Address, Unix: e.Unix})
		}
		ports[i].TLS = ports[i].TLS || e.TLS
		ports[i].Plain = ports[i].Plain || !e.TLS
	}
	return ports
}
