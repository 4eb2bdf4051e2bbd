// Package transport carries Raft between the nodes of a cluster: one TCP port
// per node, shared with the plain HTTP that nodes speak to each other.
//
// # The port
//
// A [Mux] accepts on the peer listeners. The first eight bytes of a connection
// decide what it is:
//
//	accept ─► own goroutine, TLS ─► 8 bytes ─┬─ "CNCLVR1\n" ─► hello, answer ─► frames
//	          (deadline, bounded)            └─ anything else ─► Mux.HTTP()
//
// A connection must reach the right-hand side within [MuxConfig].HandshakeTimeout of
// accept, and at most MaxHandshakes may be on their way at a time. So a silent or slow
// peer takes one slot for three seconds and never delays another one. After an error
// such as EMFILE, accept backs off and retries.
//
// # The wire
//
// All integers are big-endian; checksums are CRC-32C. docs/contributing/peer-protocol.md describes
// the same protocol.
//
//	magic   "CNCLVR1\n", sent once by the dialing node
//	hello   version u8 = 1 | kind u8 = 1 | length u16 | hello body | crc u32
//	answer  version u8 = 1 | kind u8 = 2 | length u16 | verdict u8 |
//	        reason length u16 | reason | hello body | crc u32
//	body    cluster ID u64 | incarnation u64 | generation u64 |
//	        name length u16 | name
//	frame   type u8 (1 batch, 2 chunk) | length u32 | crc u32 | payload
//
// The crc of hello and answer covers everything from the version on; that of a frame
// covers type, length and payload. Hello and answer are at most 4 KiB. Bytes after the
// known fields of a hello body are ignored, so later versions can add fields. A payload
// is Dragonboat's MessageBatch (at most 65 MiB) or Chunk (at most 4 MiB). Frames are
// only sent from the dialing to the accepting node.
//
// # Who may speak
//
// Both sides check the other's [Hello]: its cluster ID must be their own, and
// [Config].Admit must accept it. The accepting node sends its verdict with a reason.
// The dialing node also requires the name that it dialed, and otherwise hangs up. With
// TLS, [Config].Vouch must find the name in the other side's certificate.
// [Config].OnRefused is only called for refusals with authority, as described there.
//
// An admitted node is trusted to follow Raft, but not to be free of bugs. A frame that
// is malformed, too large, too dense, or would make Dragonboat panic closes that one
// connection, and is logged.
//
// # Goroutines
//
//   - Mux: one accept loop per listener, and one goroutine per connection until
//     it is handed to HTTP or, for Raft, until it ends. Mux.Close ends and
//     awaits them all.
//   - Transport: no goroutine per accepted connection of its own (it borrows
//     that of the Mux), one per dialed connection, which notices that the peer
//     hung up. Transport.Close ends and awaits both kinds; after it neither of
//     Dragonboat's handlers is called again.
//   - Dragonboat: the goroutines that dial, send and close.
package transport
