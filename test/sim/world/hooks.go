//go:build sim

package world

import (
	"net"
	"runtime"
	"sync"
	"syscall"
)

func init() {
	sched = runtime.Sim{}
	install = func(h hooks) {
		net.SimDial, net.SimListen = h.Dial, h.Listen
		syscall.SimKernel, syscall.SimExit = h.SystemCall, h.Exit
		sync.SimLocking = h.Locking
		for number, t := range traps {
			if t.name != "" {
				syscall.SimTraps[number] = 1<<7 | t.pointers
			}
		}
	}
}
