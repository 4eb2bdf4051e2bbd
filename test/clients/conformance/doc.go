// Package conformance tests client libraries against docs/contributing/client-protocol.md. See README.md.
package conformance
