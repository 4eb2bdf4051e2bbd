// Package barrier implements barrier: rounds and gates.
//
// It may call cli, runner, output and the SDK, and counter because a gate is a counter.
package barrier
