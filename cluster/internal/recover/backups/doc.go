// Package backups writes backups of a running cluster, records which were stored, and restores a
// namespace into one. Package recovery restores a whole cluster, and internal/format/backup has the file format.
//
// It may import api, replica, catalog, peers, locator, reader, diskspace, router, system and recovery. It starts no
// goroutines.
package backups
