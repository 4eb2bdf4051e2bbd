// Package admission decides which commands a leader logs while a node or a namespace is at a limit.
// Apply ignores the limits: every logged command is applied.
//
// Measurements (disk space, memory, the usage of namespaces) know nothing of commands. classify.go is the
// only place that says which limits apply to a command, and testdata/table.golden shows the result.
// exempt.go and queues.go bound what the admitted commands store, and jobs.go keeps jobs and results
// from reaching a limit.
//
// It may import api, replica, peers, diskspace and quota. Gate.Run owns its goroutine.
package admission
