// Package runbooks executes the commands of docs/production.md, operations.md, backup.md and undo.md as they
// are printed, on the machines of package site.
package runbooks
