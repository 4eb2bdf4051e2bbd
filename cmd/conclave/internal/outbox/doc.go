// Package outbox implements the commands outbox and fence. It is the only package of the
// binary that links database drivers.
//
// It may call cli, output and the SDK.
package outbox
