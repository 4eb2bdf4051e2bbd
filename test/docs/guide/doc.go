// Package guide tests the manual's pages for application developers: it executes docs/tutorial.md
// with the real binary, and type-checks the Go examples against the SDK.
package guide
