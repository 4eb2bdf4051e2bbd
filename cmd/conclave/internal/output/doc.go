// Package output formats command results as text, JSON or tables, and displays progress. It owns
// the output formats, which scripts parse.
//
// It is the lowest layer of the CLI and may call only the SDK's value types.
package output
