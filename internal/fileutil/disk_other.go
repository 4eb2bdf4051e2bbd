//go:build !linux

package fileutil

import "errors"

// DiskSpace is not supported, so the disk is not watched.
func DiskSpace(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }

// DiskIDs is not supported.
func DiskIDs(string) (own, sharing []string) { return nil, nil }
