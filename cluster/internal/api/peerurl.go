package api

import (
	"fmt"
	"net/url"
)

// PeerAddress returns the address in a peer URL as the transport and the dialer take it:
// the host and port, after https:// if the node needs TLS.
func PeerAddress(raw string) (address string, err error) {
	u, err := url.Parse(raw)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() == "" {
		return "", fmt.Errorf("a peer URL must look like http://host:7401 or https://host:7401, not %q", raw)
	}
	if u.Scheme == "https" {
		return "https://" + u.Host, nil
	}
	return u.Host, nil
}

// PeerHost returns the host name in a peer URL, or "" if the URL is invalid.
func PeerHost(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
