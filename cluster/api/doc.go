// Package api has the errors and value types that the parts of the cluster and their callers share.
// It has no state.
package api
