// Package admission decides which commands a leader logs while a node or a namespace is at a limit.
package admission
