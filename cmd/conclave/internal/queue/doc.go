// Package queue implements queue and schedule. It owns the worker loop, bulk operations and loading
// jobs from a file.
//
// It may call jobfile, cli, runner, output and the SDK.
package queue
