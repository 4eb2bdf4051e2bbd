// Package cli provides what all commands share. It owns App, which holds the global flags and the
// connection to the cluster, as well as argument validation, shell completion, error messages and
// exit codes.
//
// It may call output and the SDK, and knows no individual command.
package cli
