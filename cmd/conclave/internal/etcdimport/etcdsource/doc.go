// Package etcdsource reads a live etcd, or another server with its v3 API: all keys at one
// revision, the leases, and then the changes.
//
// It uses the generated stubs of etcd's API. etcd's own client would duplicate most of
// this package, and choose by itself when to switch to another member.
package etcdsource
