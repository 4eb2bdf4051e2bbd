// Package runner runs a child process under a session. It owns the session and --wait flags, signal
// forwarding, job control, and the termination of the process tree when a hold is lost.
//
// It may call cli, output and the SDK.
package runner
