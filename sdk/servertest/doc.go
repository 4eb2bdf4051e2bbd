// Package servertest has the SDK's tests against nodes in the same process. They are not in package sdk, because
// `go mod tidy` downloads what the tests of an imported package need.
package servertest
