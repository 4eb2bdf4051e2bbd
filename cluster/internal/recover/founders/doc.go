// Package founders lets the nodes of a cluster that begins with existing data agree on how it
// begins. Each founder has prepared the data on its own, from a backup or from etcd's files.
// Before Raft starts, they verify that they prepared the same data, and choose a Plan: the
// cluster's random ID and the time above which its revisions continue. So two restores of one
// backup are two clusters, whose nodes reject each other.
//
// A majority chooses the plan by single-decree Paxos, and a founder that starts later adopts it.
// Each founder decides once, so two plans cannot both have a majority; Paxos only prevents the
// founders from splitting between plans.
//
// The package owns a founder's Record. Its caller stores the record and carries the requests.
package founders
