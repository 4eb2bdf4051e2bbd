//go:build unix

package main

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
)

// childArgument makes this program a wrapper's child, which the driver controls through a socket.
const childArgument = "child"

// greeting is a child's first message. Each later one reports a SIGTERM.
type greeting struct {
	Env   []string
	Input string
}

// runChild reports to the driver, and exits with the code that it is sent. It does not return.
func runChild() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	input, err := io.ReadAll(os.Stdin)
	check(err)
	conn, err := net.Dial("unix", os.Args[2])
	check(err)
	out := json.NewEncoder(conn)
	check(out.Encode(greeting{os.Environ(), string(input)}))
	go func() {
		for range signals {
			check(out.Encode(greeting{}))
		}
	}()
	var code int
	check(json.NewDecoder(conn).Decode(&code))
	os.Exit(code)
}

// child is the driver's view of a child process.
type child struct {
	greeting
	conn net.Conn
	// terminated is closed at the first SIGTERM, and gone when the process has ended.
	terminated, gone chan struct{}
}

// greet returns the child at the other end of conn, or nil if it has ended already.
func greet(conn net.Conn) *child {
	c, in := &child{conn: conn, terminated: make(chan struct{}), gone: make(chan struct{})}, json.NewDecoder(conn)
	if in.Decode(&c.greeting) != nil {
		return nil
	}
	go func() {
		defer close(c.gone)
		if in.Decode(new(greeting)) == nil {
			close(c.terminated)
			_, _ = io.Copy(io.Discard, conn) // any error means that the child has ended
		}
	}()
	return c
}

func (c *child) exit(code int) {
	_ = json.NewEncoder(c.conn).Encode(code) // it may have ended
}

// runs asks the socket, because the wrapper can notice the child's end before gone is closed.
// The child skips the space.
func (c *child) runs() bool {
	_, err := io.WriteString(c.conn, " ")
	return err == nil
}

// variable returns the value of the environment variable CONCLAVE_name.
func (c *child) variable(name string) string {
	for _, v := range c.Env {
		if value, ok := strings.CutPrefix(v, "CONCLAVE_"+name+"="); ok {
			return value
		}
	}
	return ""
}

func (c *child) number(name string) int64 {
	n, err := strconv.ParseInt(c.variable(name), 10, 64)
	check(err)
	return n
}
