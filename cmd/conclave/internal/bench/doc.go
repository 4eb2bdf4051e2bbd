// Package bench implements bench. It owns the workloads and the latency histogram.
//
// It may call cli, output and the SDK.
package bench
