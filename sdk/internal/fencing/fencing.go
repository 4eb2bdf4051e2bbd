// Package fencing gives the SDK's subpackages the details of a hold or term that the SDK does not
// export.
package fencing

import (
	"context"
	"log/slog"
	"time"
)

// Grant is a snapshot of a hold or term.
type Grant struct {
	// Kind is "mutex" or "election".
	Kind  string
	Name  string
	Token int64
	// TTL is that of the session.
	TTL time.Duration
	// Exclusive is false for a shared hold or a semaphore's slot, whose token others may have too.
	Exclusive bool
	// Temporary is true for a grant of a server of package conclavetest.
	Temporary bool
	// Verify checks the grant with a linearizable read. It returns nil only if the grant was
	// current after the call began.
	Verify   func(context.Context) error
	Warnings *slog.Logger
}

// Of describes a *conclave.Hold or a *conclave.Term, and returns false for any other value. The SDK
// sets it during initialization.
var Of = func(any) (Grant, bool) { return Grant{}, false }
