package testkit

import (
	"context"
	"sync"
)

// Valve delays the data that passes a [Proxy] in one direction. The zero value is open.
type Valve struct {
	mu     sync.Mutex    // protects the fields below
	opened chan struct{} // nil while the valve is open; Open closes it
	held   int
}

// Shut holds back all data until Open.
func (v *Valve) Shut() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.opened == nil {
		v.opened = make(chan struct{})
	}
}

// Open delivers the data that was held back, and all that follows.
func (v *Valve) Open() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.opened != nil {
		close(v.opened)
		v.opened, v.held = nil, 0
	}
}

// Holds reports whether data is waiting at the valve.
func (v *Valve) Holds() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.held > 0
}

func (v *Valve) isOpen() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.opened == nil
}

// pass waits until a number of bytes may pass. It returns false if ctx is done first.
func (v *Valve) pass(ctx context.Context, bytes int) bool {
	v.mu.Lock()
	opened := v.opened
	if opened != nil {
		v.held += bytes
	}
	v.mu.Unlock()
	if opened != nil {
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
