// Package admission decides which commands a leader logs while a node or a namespace is near a limit.
// Apply ignores the limits: every logged command is applied.
//
// Each resource has a level (nodes.go and package quota), each command is a kind of work for each resource
// (classify.go), and one table decides (table.go). testdata/table.golden shows the result for every command.
// What the table admits at a limit stays bounded: exempt.go trims it, reserve.go counts new sessions,
// and jobs.go and spare.go keep results and deletes from filling a disk.
//
// It may import api, replica, peers, diskspace and quota. Gate.Run owns its goroutine.
package admission
