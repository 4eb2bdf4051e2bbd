// Package kv implements put, get, del, watch, txn, revert, compact and lease. It owns the syntax of guards
// and transactions.
//
// It may call cli, runner, output and the SDK.
package kv
