// Package etcd serves etcd's v3 API from the caller's namespace, with the same messages, errors
// and corner cases, so that every etcd client works unchanged.
//
// There is one implementation of etcd's generated interfaces. It is served in three
// ways: by a grpc-go listener (grpc.go), which is the fastest for etcd's clients, by
// Connect handlers on the client port (connect.go), and as JSON under /v3/ (gateway.go).
//
// Where etcd needs several commits, as for a lock, so does this package, because etcd's
// clients see the keys. Recipes decided in one commit are in the native API.
// docs/from-etcd.md lists every difference, with its reason.
package etcd
