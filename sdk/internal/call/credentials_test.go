package call

import (
	"testing"
	"time"
)

// A node that does not answer a login holds up nobody whose login still counts.
func TestCallsDoNotWaitForALogin(t *testing.T) {
	user := &Credentials{}
	user.mu.Lock() // as while the client logs in
	defer user.mu.Unlock()
	begun := make(chan int64, 1)
	go func() { begun <- user.Count() }()
	select {
	case <-begun:
	case <-time.After(10 * time.Second):
		t.Error("a call waits for the login of another one")
	}
}
