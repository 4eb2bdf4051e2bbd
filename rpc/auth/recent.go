package auth

import (
	"bytes"
	"sync"
	"time"
)

// recent has the tokens that were shown in this second: callers send theirs with every request, and
// it takes longer to check one than to decide what it may do. Tokens begin and end with a second, so
// what is found out about one counts until the next, or until users are enabled with another key.
type recent struct {
	mu     sync.Mutex
	second int64
	key    []byte
	logins map[string]func(*table) *user
}

// The bounds of the memory for them, which callers can fill with anything.
const (
	mostRecent    = 10_000
	longestRecent = 2 << 10
)

// shown returns what shown returns, which it calls for a token that is not known.
func (r *recent) shown(text string, now time.Time, key []byte, shown func(text string, at time.Time) func(*table) *user) func(*table) *user {
	if len(text) > longestRecent {
		return shown(text, now)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if second := now.Unix(); r.logins == nil || r.second != second || !bytes.Equal(r.key, key) {
		r.second, r.key, r.logins = second, key, make(map[string]func(*table) *user)
	}
	login := r.logins[text]
	if login == nil {
		login = shown(text, now)
		if len(r.logins) < mostRecent {
			r.logins[text] = login
		}
	}
	return login
}
