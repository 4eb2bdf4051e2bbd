// Package openports decides whether a node may have ports that other machines can use without
// credentials (promise A4).
package openports

import (
	"fmt"
	"slices"
	"strings"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Variable is the environment variable that allows open ports. Images of etcd use the same name.
const Variable = "ALLOW_NONE_AUTHENTICATION"

// ShortestToken is the length from which a cluster token counts as a secret.
const ShortestToken = 20

// Policy is the value of Variable, or its default.
type Policy = peerv1.OpenPorts_Policy

// The policies.
const (
	// WithoutAuthentication allows open ports as long as clients need no credentials, as etcd does.
	WithoutAuthentication = peerv1.OpenPorts_POLICY_UNSPECIFIED
	Allowed               = peerv1.OpenPorts_POLICY_ALLOWED
	Forbidden             = peerv1.OpenPorts_POLICY_FORBIDDEN
)

// ParsePolicy reads the value of Variable. An empty one gives the default.
func ParsePolicy(value string, byDefault Policy) (Policy, error) {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "":
		return byDefault, nil
	case "yes", "true", "1":
		return Allowed, nil
	case "no", "false", "0":
		return Forbidden, nil
	}
	return byDefault, fmt.Errorf("%s=%q: must be yes or no", Variable, value)
}

// Error describes ports that must not be open.
type Error struct{ text string }

func (e *Error) Error() string { return e.text }

// Open returns the URLs that need no credentials. authenticated is whether the cluster has authentication enabled.
func Open(ports *peerv1.OpenPorts, authenticated bool) []string {
	if authenticated {
		return ports.GetPeerUrls()
	}
	return slices.Concat(ports.GetClientUrls(), ports.GetPeerUrls())
}

// Check returns an [*Error] if a node's policy does not allow its open ports.
func Check(ports *peerv1.OpenPorts, authenticated bool) error {
	if policy := ports.GetPolicy(); policy == Allowed || policy == WithoutAuthentication && !authenticated && !ports.GetCertificates() {
		return nil
	}
	var problems []string
	if urls := ports.GetClientUrls(); len(urls) > 0 && !authenticated {
		remedy := "set --auth-required, and once the node runs, set root's password with `conclave auth reset-root --data-dir DIR`; " +
			"or require certificates, with --trusted-ca-file and https in each such URL"
		if ports.GetCertificates() && !strings.HasPrefix(urls[0], "http") { // those of DNS come last
			remedy = "DNS has no certificates, so set --auth-required and --dns-user"
		}
		problems = append(problems, fmt.Sprintf("%s would serve every client without authentication: %s", strings.Join(urls, ", "), remedy))
	}
	if urls := ports.GetPeerUrls(); len(urls) > 0 {
		problems = append(problems, fmt.Sprintf("the peer port %s would give anyone all data without authentication: "+
			"use https with --peer-cert-file, or with --peer-auto-tls and an --initial-cluster-token of at least %d random characters, as from `openssl rand -hex 16`",
			strings.Join(urls, ", "), ShortestToken))
	}
	if problems == nil {
		return nil
	}
	return &Error{strings.Join(problems, "; ") + ". On a network where everyone may have full access, set " + Variable + "=yes instead"}
}
