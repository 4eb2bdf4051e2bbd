//go:build !linux

package transport

import (
	"net"
	"time"
)

// setUnackedTimeout does nothing: there is no portable option. Keep-alive and write
// deadlines still apply.
func setUnackedTimeout(*net.TCPConn, time.Duration) {}
