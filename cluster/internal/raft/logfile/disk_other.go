//go:build !linux

package logfile

import "github.com/cockroachdb/pebble/vfs"

// reserve does nothing: the file grows as it is written.
func reserve(string, uintptr, int64) {}

// beginWriting does nothing: the final sync takes longer.
func beginWriting(uintptr) error { return nil }

// syncData makes a file durable.
func syncData(file vfs.File, _ uintptr) error { return file.Sync() }
