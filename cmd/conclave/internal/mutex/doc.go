// Package mutex implements lock and mutex. It owns the environment variables through which nested
// locks detect deadlocks.
//
// It may call cli, runner, output and the SDK.
package mutex
