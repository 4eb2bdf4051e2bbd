package sessions

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// opening are the requests for sessions that have no answer yet.
var opening struct {
	sync.Mutex
	requests map[*request]struct{}
}

type request struct {
	endpoints func() []string
	opened    chan struct{}
}

// Open notes that a client with these endpoints asks for a session, until opened is called.
func Open(endpoints func() []string) (opened func()) {
	if !following.Load() {
		return func() {}
	}
	r := &request{endpoints, make(chan struct{})}
	opening.Lock()
	defer opening.Unlock()
	if opening.requests == nil {
		opening.requests = make(map[*request]struct{})
	}
	opening.requests[r] = struct{}{}
	return func() {
		opening.Lock()
		defer opening.Unlock()
		delete(opening.requests, r)
		close(r.opened)
	}
}

// Opened waits for the sessions that clients ask for now, as far as reaches accepts their
// endpoints. It fails if ctx ends first.
func Opened(ctx context.Context, reaches func(endpoints []string) bool) error {
	opening.Lock()
	requests := slices.Collect(maps.Keys(opening.requests))
	opening.Unlock()
	for _, r := range requests {
		if !reaches(r.endpoints()) {
			continue
		}
		select {
		case <-r.opened:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
