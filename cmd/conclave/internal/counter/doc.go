// Package counter implements counter: counters, ID allocation and waiting for a value.
//
// It may call cli, runner, output and the SDK.
package counter
