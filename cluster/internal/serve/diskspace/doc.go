// Package diskspace measures this node's free disk space and its state against the quota, and reclaims space.
//
// It may import api, datadir, replica, catalog and peers. Monitor.Run owns its goroutines.
package diskspace
