// Package budget bounds the memory that clients take at a node, on all APIs together.
//
// A Node divides its size between what stays open, the calls in progress, and large messages:
//
//	connection ─▶ Conn      admitted, or provisional: only for renewals and releases
//	request    ─▶ Account   Upload, then Admit; Stand if it goes on as a wait or a stream
//	response   ─▶ Account   Load or Expect, before it is built; Close once it is written
//
// What stays open, and calls, are rejected when there is no memory. Large messages wait for it in order
// of arrival. A Transfer disconnects a client that holds up the others.
//
// A nil Node, Conn, Account or Transfer has no limit.
package budget
