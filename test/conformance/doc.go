// Package conformance tests client libraries against docs/client-protocol.md. See README.md.
package conformance
