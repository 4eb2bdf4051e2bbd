// Package leadership transfers the leadership of shards between nodes: on request, before a member
// is removed, and before this node stops.
//
// It may import api, replica, catalog, peers and locator. It keeps no state, and its goroutines end before
// its calls return.
package leadership
