// Package registry implements service. It owns the health check and the drain of a registered
// command.
//
// It may call cli, runner, output and the SDK.
package registry
