// Package why implements why, which explains what a resource is waiting for by following holders
// and waiters.
//
// It may call cli, output and the SDK, and reuses the formatting of mutex, queue, barrier and rate.
package why
