package api

import (
	"fmt"
	"strconv"
)

// FormatID returns a cluster ID or an incarnation as it appears in headers, logs and file names.
func FormatID(id uint64) string { return fmt.Sprintf("%016x", id) }

// ParseID is the inverse of FormatID.
func ParseID(s string) (uint64, error) { return strconv.ParseUint(s, 16, 64) }
