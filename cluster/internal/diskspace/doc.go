// Package diskspace tracks the free disk space and the quota of all nodes, rejects writes that
// would fill a disk, and reclaims space.
//
// It may import api, datadir, replica, catalog and peers. Monitor.Run owns its goroutines, and the
// peer pool runs Monitor.WatchPeer for each other node.
package diskspace
