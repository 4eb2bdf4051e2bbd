//go:build !unix

package datadir

// CheckOwner does nothing: new files inherit the permissions of their directory.
func (d Dir) CheckOwner() error { return nil }
