package dnsname

import (
	"encoding/hex"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Address is an instance's address or a leader's value. It has either an IP or a Host.
type Address struct {
	IP netip.Addr
	// Host is in lower case, without a final dot.
	Host string
	// Port is 0 if there is none.
	Port uint16
}

var errNotAddress = errors.New("the address is not IP, IP:PORT or HOST:PORT")

// ParseAddress parses IP, IP:PORT or HOST:PORT. Its error says why DNS cannot publish the text.
func ParseAddress(text string) (Address, error) {
	var a Address
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host = text
	} else if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return Address{}, errNotAddress
	} else {
		a.Port = uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if a.IP = ip.Unmap(); a.IP.IsUnspecified() || ip.Zone() != "" {
			return Address{}, errors.New("the IP address is unspecified or has a zone, so other hosts cannot use it")
		}
		return a, nil
	}
	host = strings.TrimSuffix(host, ".")
	numeric := strings.Trim(host, "0123456789.") == "" // a mistyped IP address
	if a.Port == 0 || numeric || !isHost(host) {
		return Address{}, errNotAddress
	}
	a.Host = strings.ToLower(host)
	return a, nil
}

// Target returns the name that an SRV record has for the address, without a final dot.
func (a Address) Target(domain string) string {
	if a.Host != "" {
		return a.Host
	}
	return hex.EncodeToString(a.IP.AsSlice()) + "." + AddressLabel + "." + domain
}

// ParseTarget returns the IP address that the first label of a Target encodes.
func ParseTarget(label string) (netip.Addr, bool) {
	raw, err := hex.DecodeString(label)
	ip, ok := netip.AddrFromSlice(raw)
	return ip, ok && err == nil && !ip.Is4In6() && !ip.IsUnspecified()
}
