// Package rate implements limit. It owns the syntax of rates.
//
// It may call cli, output and the SDK.
package rate
