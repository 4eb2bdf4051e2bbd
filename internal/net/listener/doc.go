// Package listener keeps a port usable under pressure. Retrying survives temporary errors of
// accept(2), and Pending limits the connections that have not finished their handshake. Tracked tells
// a connection that its peer closed from one that timed out.
//
// The SDK links this package through internal/security/secure, so it imports no logger.
package listener
