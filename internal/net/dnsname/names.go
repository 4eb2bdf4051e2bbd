// Package dnsname defines which names and addresses can be published in DNS. The server and the CLI
// share these rules. It imports only the standard library.
//
// A name is published unchanged or not at all. If "Web" were folded to "web", the permission to
// register one would capture the traffic of the other.
package dnsname

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// DefaultDomain is the zone that a node serves unless another one is configured.
const DefaultDomain = "conclave"

// The labels that give a name its meaning.
const (
	ServiceLabel  = "service"
	ElectionLabel = "election"
	AddressLabel  = "addr"
	TCPLabel      = "_tcp"
)

// DefaultNamespace is the namespace of a name that has none.
const DefaultNamespace = "default"

const (
	maxLabel = 63
	// maxDomain leaves room for a tag, a service and a namespace of any length.
	maxDomain = 253 - 3*(maxLabel+1) - len(ServiceLabel+".")
	// maxTags is how many entries of an instance's tags are published.
	maxTags = 32
)

// IsLabel reports whether a name can be published as one label.
func IsLabel(name string) bool {
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
	}
	return name != "" && len(name) <= maxLabel
}

// Domain returns a zone's name in lower case and without a final dot.
func Domain(name string) (string, error) {
	name = strings.TrimSuffix(name, ".")
	if len(name) > maxDomain || !isHost(name) {
		return "", fmt.Errorf("must be a domain name of at most %d characters, such as conclave or conclave.example.com", maxDomain)
	}
	return strings.ToLower(name), nil
}

// Service returns the DNS name of a service, or an error that says why it has none.
func Service(service, namespace, domain string) (string, error) {
	switch {
	case !IsLabel(service):
		return "", errors.New("the service name is not 1 to 63 characters of a-z, 0-9, - and _")
	case service == TCPLabel:
		return "", fmt.Errorf("the service name %s is reserved", service)
	case namespace == "" || namespace == DefaultNamespace:
		return service + "." + ServiceLabel + "." + domain, nil
	case !IsLabel(namespace):
		return "", errors.New("the namespace name is not 1 to 63 characters of a-z, 0-9, - and _")
	case IsReserved(namespace):
		return "", fmt.Errorf("the namespace name %s is reserved", namespace)
	}
	return service + "." + ServiceLabel + "." + namespace + "." + domain, nil
}

// IsReserved reports whether a label cannot stand for a namespace.
func IsReserved(label string) bool {
	return label == ServiceLabel || label == ElectionLabel || label == AddressLabel
}

// Tags returns the labels that select an instance: its zone, and the comma-separated items of its
// metadata entry "tags". They share no memory with the arguments.
func Tags(zone string, metadata map[string]string) []string {
	var tags []string
	if IsLabel(zone) {
		tags = append(tags, strings.Clone(zone))
	}
	limit := len(tags) + maxTags
	for tag := range strings.SplitSeq(metadata["tags"], ",") {
		if tag = strings.TrimSpace(tag); len(tags) < limit && IsLabel(tag) && !slices.Contains(tags, tag) {
			tags = append(tags, strings.Clone(tag))
		}
	}
	return tags
}

// TagRule says which tags are published.
const TagRule = "a zone or tag must be 1 to 63 characters of a-z, 0-9, - and _, and an instance has at most 32 tags"

// SkippedTags returns the zone and the tags that Tags omits.
func SkippedTags(zone string, metadata map[string]string) (skipped []string) {
	published := Tags(zone, metadata)
	for _, tag := range append([]string{zone}, strings.Split(metadata["tags"], ",")...) {
		if tag = strings.TrimSpace(tag); tag != "" && !slices.Contains(published, tag) {
			skipped = append(skipped, tag)
		}
	}
	return skipped
}

// isHost reports whether a name without a final dot is a host name, in any case.
func isHost(name string) bool {
	lower := strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' { // strings.ToLower maps some other letters to ASCII
			return r - 'A' + 'a'
		}
		return r
	}, name)
	return len(name) <= 253 && !slices.ContainsFunc(strings.Split(lower, "."), func(label string) bool { return !IsLabel(label) })
}
