// Package runbooks executes the commands of docs/operations.md, backup.md and undo.md as they are
// printed, in the production profile. Only paths and addresses are changed: each host has a
// temporary directory and loopback ports, and the test plays systemd.
package runbooks
