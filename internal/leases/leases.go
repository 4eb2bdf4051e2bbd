// Package leases tells the sessions of the native API from the leases of etcd's APIs.
package leases

import logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"

// V2Purpose marks the cards of the leases that implement the TTLs of etcd's v2 API.
const V2Purpose = "etcd v2 TTL"

// IsSession reports whether a command grants a session of the native API. etcd's APIs send no request
// ID, and v3 no card. Nodes before 0.4.0 send a card only if the client has one.
func IsSession(command *logv1.Command) bool {
	grant := command.GetGrantLease()
	return grant != nil && (command.GetRequestId() != nil || grant.GetCard() != nil && grant.GetCard().GetPurpose() != V2Purpose)
}
