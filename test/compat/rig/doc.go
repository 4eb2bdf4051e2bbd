// Package rig runs a profile.Cluster with Conclave, or with etcd as its authors release it.
//
// A test that uses Each runs against both. What etcd does
// not do is not asked of Conclave, and what the test got wrong shows first.
package rig
