//go:build !linux

package runner

// ReapOrphans does nothing: this program adopts orphans only on Linux.
func ReapOrphans() {}
