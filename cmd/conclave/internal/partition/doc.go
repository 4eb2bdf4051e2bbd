// Package partition implements partitions. It owns restarting a command after a rebalance.
//
// It may call cli, runner, output and the SDK.
package partition
