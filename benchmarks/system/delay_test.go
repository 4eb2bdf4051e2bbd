package system

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

func TestDelayProxy(t *testing.T) {
	const delay = 20 * time.Millisecond
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer echo.Close()
	sent := bytes.Repeat([]byte("0123456789"), 100_000)
	go func() {
		if conn, err := echo.Accept(); err == nil {
			_, _ = io.CopyN(conn, conn, int64(len(sent)))
			_ = conn.Close()
		}
	}()
	address := strings.TrimPrefix(launch.URLs(1)[0], "http://")
	proxy, err := startDelayProxy(address, echo.Addr().String(), delay)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.close()

	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	began := time.Now()
	if _, err := conn.Write(sent); err != nil {
		t.Fatal(err)
	}
	received, err := io.ReadAll(conn)
	if err != nil || !bytes.Equal(received, sent) {
		t.Errorf("received %d of %d bytes, %v", len(received), len(sent), err)
	}
	if took := time.Since(began); took < 2*delay {
		t.Errorf("the round trip took %v, want at least %v", took, 2*delay)
	}
}
