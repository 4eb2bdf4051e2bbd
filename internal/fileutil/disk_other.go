//go:build !linux

package fileutil

import "errors"

// DiskSpace is not supported, so the disk is not watched.
func DiskSpace(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }

// DiskID is not supported.
func DiskID(string) string { return "" }
