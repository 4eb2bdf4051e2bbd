// Package api has the errors and value types that all parts of the cluster share. Package cluster
// exports most of them as aliases. It has no state, and imports no other internal package of the
// cluster.
package api
