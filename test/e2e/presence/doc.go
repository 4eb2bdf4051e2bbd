// Package presence tests how real nodes treat presence streams, also behind HTTP proxies. The
// conformance suite tests the clients' side.
package presence
