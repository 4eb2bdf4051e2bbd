// Package converting tests nodes that start on etcd's data: the directories of a stopped or killed
// cluster, and restored snapshots. Real etcd, etcdctl and etcdutl write that data.
package converting
