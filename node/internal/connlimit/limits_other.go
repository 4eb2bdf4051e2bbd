//go:build !unix

package connlimit

import "math"

// descriptors returns no real limit, because none is known here.
func descriptors() int { return math.MaxInt32 }
