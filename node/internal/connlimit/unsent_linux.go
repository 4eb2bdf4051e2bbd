package connlimit

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent is how much the kernel buffers for a client that does not read. It does not limit what is in flight.
const maxUnsent = 16 << 10

// limitUnsent keeps unread responses in the process, where the budget counts them. The kernel would buffer
// megabytes for each connection, which count toward the node's cgroup.
func limitUnsent(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil { // the connection works without the option
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
	}
}
