// Package dns is an authoritative DNS server for services and elections. docs/discovery.md
// describes its names.
//
// It reads services from this node's replicas, so it needs no quorum, and caches them until they
// change. It reads elections linearizably.
//
// It uses github.com/miekg/dns for messages only. That package's server starts a goroutine for each
// packet and connection without a limit, and sets no write deadline.
package dns
