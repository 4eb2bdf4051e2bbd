// Package released tests compatibility with every release in test/rig/launch/releases.txt: the
// exported API, old clients, data directories, backups, and clusters of mixed versions.
package released
