package transport

import (
	"net"
	"time"
)

// unackedTimeout is how long sent bytes may stay unacknowledged before the kernel drops
// the connection. Without it, a connection that was cut off for a minute may only
// recover a minute after the network does.
const unackedTimeout = 5 * time.Second

var keepAlive = net.KeepAliveConfig{
	Enable:   true,
	Idle:     10 * time.Second,
	Interval: 5 * time.Second,
	Count:    3,
}

// tune sets TCP options by which the kernel detects a vanished peer.
func tune(conn net.Conn) {
	switch conn := conn.(type) {
	case interface{ NetConn() net.Conn }: // TLS or rawtcp
		tune(conn.NetConn())
	case *net.TCPConn:
		_ = conn.SetKeepAliveConfig(keepAlive)
		setUnackedTimeout(conn, unackedTimeout)
	}
}
