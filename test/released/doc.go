// Package released tests compatibility with the releases in test/rig/launch/releases.txt: the data
// directories and backups of all of them, and the programs, mixed clusters and rollback of the last.
package released
