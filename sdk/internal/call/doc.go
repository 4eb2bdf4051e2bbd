// Package call sends the SDK's requests, and retries them until a node responds. Read it in this order:
//
//   - client.go: Client, the state that all calls share.
//   - call.go: Read, Mutate and Wait, which the recipes use. stream.go has the same for streams.
//   - namespace.go and requestid.go: the two fields that make a retry safe.
//   - retry.go: whether, when and where a failed attempt is repeated.
//   - endpoints.go, hints.go and node.go: the choice of a node.
//   - credentials.go and identity.go: one attempt, and the login that it may need.
//
// Package connection carries the attempts.
package call
