// Package peerport is the server side of the peer protocol. It listens, authenticates callers, and
// passes each call to the component that owns it. Raft connections on the same port belong to
// package transport.
//
// It may import the components that serve peers: those of Options and Node. Server owns the
// goroutine of the HTTP server.
package peerport
