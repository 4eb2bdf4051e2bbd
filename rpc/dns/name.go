package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/conclavehq/conclave/internal/net/dnsname"
)

type nameKind int

const (
	invalidName nameKind = iota
	apexName
	// innerName may have names below it, so it must not get NXDOMAIN (RFC 8020). It exists whether or
	// not its namespace does, and so reveals nothing.
	innerName
	addressName
	serviceName
	electionName
)

// name is the meaning of a name in the zone.
type name struct {
	kind nameKind
	// resource is the name of a service or an election in namespace.
	namespace, resource string
	// tag selects some instances of a service, unless it is empty.
	tag string
	// srvOnly is set for the form of RFC 2782, which has no addresses.
	srvOnly bool
	ip      netip.Addr
}

// parseName parses a name in presentation format, from the right.
func parseName(text, apex string) (_ name, inZone bool) {
	text = strings.ToLower(text) // other bytes than ASCII are escaped
	if text == apex {
		return name{kind: apexName}, true
	}
	rest, ok := strings.CutSuffix(text, "."+apex)
	if !ok {
		return name{}, false
	}
	labels := strings.Split(rest, ".")
	if slices.ContainsFunc(labels, func(label string) bool { return !dnsname.IsLabel(label) }) {
		return name{}, dns.IsSubDomain(apex, text) // the dot before the apex may be escaped
	}
	slices.Reverse(labels)
	if labels[0] == dnsname.AddressLabel {
		return parseAddressName(labels[1:]), true
	}
	n := name{namespace: dnsname.DefaultNamespace}
	if !dnsname.IsReserved(labels[0]) {
		n.namespace, labels = labels[0], labels[1:]
	}
	switch {
	case len(labels) == 0:
		n.kind = innerName
	case labels[0] == dnsname.ServiceLabel:
		n.parseService(labels[1:])
	case labels[0] == dnsname.ElectionLabel && len(labels) == 1:
		n.kind = innerName
	case labels[0] == dnsname.ElectionLabel && len(labels) == 2:
		n.kind, n.resource = electionName, labels[1]
	}
	return n, true
}

// parseService parses the labels below "service", rightmost first.
func (n *name) parseService(labels []string) {
	switch {
	case len(labels) > 2:
	case len(labels) == 0, len(labels) == 1 && labels[0] == dnsname.TCPLabel:
		n.kind = innerName
	case labels[0] == dnsname.TCPLabel:
		// An empty name would select all services.
		if service, ok := strings.CutPrefix(labels[1], "_"); ok && service != "" && service != dnsname.TCPLabel {
			n.kind, n.resource, n.srvOnly = serviceName, service, true
		}
	case len(labels) == 2:
		n.kind, n.resource, n.tag = serviceName, labels[0], labels[1]
	default:
		n.kind, n.resource = serviceName, labels[0]
	}
}

// parseAddressName parses the labels below "addr".
func parseAddressName(labels []string) name {
	if len(labels) == 0 {
		return name{kind: innerName}
	}
	if ip, ok := dnsname.ParseTarget(labels[0]); ok && len(labels) == 1 {
		return name{kind: addressName, ip: ip}
	}
	return name{}
}
