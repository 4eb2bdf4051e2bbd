//go:build !unix

package connection

// maxDescriptors returns the number of ephemeral ports on Windows, which has no lower limit of sockets.
func maxDescriptors() int64 { return 16384 }
