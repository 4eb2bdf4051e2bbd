//go:build !linux

package diskspace

import "errors"

// Stat is not supported, so the disk is not watched.
func Stat(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }
