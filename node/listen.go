package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"

	"github.com/conclavehq/conclave/internal/config"
)

// socket is an open port, with the URLs that it serves.
type socket struct {
	net.Listener
	config.Port
}

// listen opens the ports of the URLs of a setting. Its error names the flag.
func listen(ctx context.Context, opts Options, flag, urls string) ([]socket, error) {
	endpoints, err := config.Listening(urls)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	var (
		sockets []socket
		opener  net.ListenConfig
	)
	if opts.Settings.SocketReusePort {
		opener.Control = reusePort
	}
	for _, port := range config.Ports(endpoints) {
		network := "tcp"
		if port.Unix {
			network = "unix"
			removeStale(ctx, port.Address)
		}
		l, err := opener.Listen(ctx, network, port.Address)
		if err != nil {
			closeAll(sockets)
			return nil, fmt.Errorf("%s: %w", flag, explainListen(port.Address, err))
		}
		sockets = append(sockets, socket{l, port})
	}
	return sockets, nil
}

// removeStale removes a socket that a killed process left behind, so that another one can listen.
func removeStale(ctx context.Context, path string) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&os.ModeSocket == 0 {
		return
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	if err == nil {
		_ = conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		_ = os.Remove(path)
	}
}

// given returns the listeners of a program as the ports of the URLs of a setting.
func given(listeners []net.Listener, urls string) ([]socket, error) {
	endpoints, err := config.Listening(urls)
	if err != nil {
		return nil, err
	}
	ports := config.Ports(endpoints)
	if len(ports) != len(listeners) {
		return nil, fmt.Errorf("%d listeners do not match %d URLs", len(listeners), len(ports))
	}
	var sockets []socket
	for i, l := range listeners {
		sockets = append(sockets, socket{l, ports[i]})
	}
	return sockets, nil
}

func explainListen(address string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%s is in use by another process: stop it or choose another port", address)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("no permission to listen on %s: choose a port above 1023", address)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("this machine has no address %s", address)
	default:
		return fmt.Errorf("cannot listen on %s: %w", address, err)
	}
}

func closeAll(lists ...[]socket) {
	for _, s := range slices.Concat(lists...) {
		_ = s.Close()
	}
}

// served returns the URLs of ports, with the actual number where port 0 was set.
func served(sockets []socket) []string {
	var urls []string
	for _, s := range sockets {
		if s.Unix {
			urls = append(urls, config.Endpoint{Address: s.Address, Unix: true, TLS: s.TLS}.URL())
			continue
		}
		if s.Plain {
			urls = append(urls, "http://"+s.Addr().String())
		}
		if s.TLS {
			urls = append(urls, "https://"+s.Addr().String())
		}
	}
	return urls
}

// ownHosts returns the host names by which browsers may reach the node.
func ownHosts(s *config.Server) []string {
	return config.Hosts(s.ListenClientURLs, s.AdvertiseClientURLs, s.ListenEtcdURLs, s.ListenMetricsURLs, s.ListenDebugURL)
}
