// Package peers is the client side of the peer protocol. Client calls any address under this
// node's identity. Pool has one Peer for each other member, with the streams that forward commands
// to it, and the table of their latest statuses.
//
// It may import api, datadir, replica and catalog. Pool owns the goroutines of each peer: two
// forwarders, a reader for each while its stream is open, the status poll, and the functions given to Pool.Watch.
package peers
