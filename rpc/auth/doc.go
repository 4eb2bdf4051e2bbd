// Package auth decides who may do what. A Guard stands between a node's APIs and its
// cluster: whatever they propose, read or watch passes through it (promise A1).
//
// The Guard decides by its own copy of the users, roles and permissions. It stamps what it
// lets in with the revision of that copy, and the shards refuse older stamps once a right
// was taken away (promise A2). Before it denies something, it makes sure that its copy is
// the latest.
package auth
