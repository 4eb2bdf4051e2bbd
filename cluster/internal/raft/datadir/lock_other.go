//go:build !unix

package datadir

import "os"

// lockFile does nothing: Dragonboat locks its own part of the directory.
func lockFile(*os.File) error { return nil }
