package auth

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/time/rate"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Login returns a token for a user and a password. An unknown user takes as long as a wrong
// password, and both are one answer.
func (g *Guard) Login(ctx context.Context, name, password string) (text string, expires time.Time, err error) {
	t, err := g.loginTable(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	u := g.passwordUser(t, name)
	right, err := g.logins.try(ctx, t, name, u, password)
	if err == nil && !right {
		err = refused(logv1.Reason_REASON_LOGIN_FAILED, "wrong user name or password"+t.firstLogin())
	}
	g.audit.did(ctx, t, "log in as "+name, err)
	if err != nil {
		return "", time.Time{}, err
	}
	_, now := g.cfg.Time()
	if g.cfg.JWTs.signs() {
		return g.cfg.JWTs.sign(u, t.GetRevision(), now)
	}
	issued := token{user: u.GetId(), credentials: u.GetCredentials(), expires: now.Add(g.cfg.TokenTTL)}
	return issued.sign(t.GetTokenKey()), issued.expires, nil
}

// passwordUser returns the user of a login with a password, or nil. A user that is named like an issuer has
// none: `user add ISSUER:SUBJECT` without --no-password has made the public subject its password.
func (g *Guard) passwordUser(t *table, name string) *user {
	if g.cfg.Issuers.Has(name) {
		return nil
	}
	return t.named(name)
}

// loginTable returns the latest table, if it allows logins.
func (g *Guard) loginTable(ctx context.Context) (*table, error) {
	t, err := g.latest(ctx)
	switch {
	case err != nil:
		return nil, err
	case t.closed():
		return nil, &api.RefusedError{Refusal: notEnabledYet()}
	case !t.GetEnabled():
		return nil, refused(logv1.Reason_REASON_AUTH_DISABLED, "authentication is not enabled, so there is no need to log in")
	}
	return t, nil
}

func refusedFor(err error, reason logv1.Reason) bool {
	rejection, ok := errors.AsType[*api.RefusedError](err)
	return ok && rejection.Refusal.GetReason() == reason
}

func refused(reason logv1.Reason, detail string) error {
	return &api.RefusedError{Refusal: &logv1.Refusal{Reason: reason, Detail: detail}}
}

// Guessing a password is bounded by user and address, and by address alone for who tries many
// users. A right password costs nothing.
const (
	triesPerUser    = 10
	triesPerAddress = 100
	tryEvery        = 6 * time.Second
	// guessersKept bounds the memory for them; beyond it, the oldest are forgotten.
	guessersKept = 10_000
)

// logins compares passwords.
type logins struct {
	// hashing has a place for each comparison that runs: they take tens of milliseconds of a
	// processor each, which ordinary calls must not miss.
	hashing chan struct{}
	// waiting is how many calls have or want such a place.
	waiting atomic.Int32
	// cost is that of new hashes.
	cost int
	// nobody is a hash for the password of an unknown user if no user has one.
	nobody []byte

	mu       sync.Mutex
	guessers map[string]*rate.Limiter
}

func newLogins(cost int) *logins {
	if cost < bcrypt.MinCost {
		cost = bcrypt.DefaultCost // as in bcrypt
	}
	// A salt and a digest of zeros: it takes as long to check as any hash, and no time at startup.
	nobody := fmt.Appendf(nil, "$2a$%02d$%s", cost, strings.Repeat(".", 53))
	return &logins{
		cost:     cost,
		hashing:  make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		nobody:   nobody,
		guessers: make(map[string]*rate.Limiter),
	}
}

// mostHashing bounds the calls that wait for a place: more could not be served in their time.
const mostHashing = 64

// enter waits for a place to compare or compute a hash in. The caller must leave it.
func (l *logins) enter(ctx context.Context) (leave func(), err error) {
	if l.waiting.Add(1) > mostHashing {
		l.waiting.Add(-1)
		return nil, api.ErrOverloaded
	}
	select {
	case l.hashing <- struct{}{}:
		return func() {
			<-l.hashing
			l.waiting.Add(-1)
		}, nil
	case <-ctx.Done():
		l.waiting.Add(-1)
		return nil, api.ErrOverloaded
	}
}

// try reports whether a password is that of a user, who may be nil.
func (l *logins) try(ctx context.Context, t *table, name string, u *user, password string) (bool, error) {
	address := ""
	if c := callerOf(ctx); c != nil {
		address = origin(c.from)
	}
	byUser := l.guesser(address+"\x00"+name, triesPerUser)
	byAddress := l.guesser(address, triesPerAddress)
	exhausted := func() bool { return byUser.Tokens() < 1 || byAddress.Tokens() < 1 }
	if !exhausted() {
		leave, err := l.enter(ctx)
		if err != nil {
			return false, err
		}
		defer leave()
	}
	if exhausted() { // also by those who were before this one
		return false, refused(logv1.Reason_REASON_LOGIN_FAILED, "too many failed logins; wait a minute")
	}
	hash := u.hash()
	if hash == nil {
		hash = t.standIn(name)
	}
	if hash == nil {
		hash = l.nobody
	}
	err := bcrypt.CompareHashAndPassword(hash, []byte(password))
	if err == nil && u.hash() != nil && len(password) <= maxPasswordBytes {
		return true, nil
	}
	byUser.Allow()
	byAddress.Allow()
	return false, nil
}

// origin returns what the guesses from an address are counted by: for IPv6 its network of 64
// bits, since a single machine can have all addresses of one.
func origin(from string) string {
	host, _, _ := net.SplitHostPort(from)
	address, err := netip.ParseAddr(host)
	if err != nil {
		return host
	}
	if address = address.Unmap(); address.Is4() {
		return address.String()
	}
	return netip.PrefixFrom(address.WithZone(""), 64).Masked().String()
}

// hash returns the hash of the user's password, nil if there is no user or no password.
func (u *user) hash() []byte {
	if u == nil || len(u.GetPasswordHash()) == 0 {
		return nil
	}
	return u.GetPasswordHash()
}

// standIn returns the hash of some user, the same for a name each time, nil if there is none:
// to compare with it takes as long as for a known user, whatever the hashes cost.
func (t *table) standIn(name string) []byte {
	number := fnv.New32a()
	_, _ = number.Write([]byte(name)) // it never fails
	for i := range t.users.Len() {
		_, u, _ := t.users.GetAt((int(number.Sum32()) + i) % t.users.Len())
		if hash := u.hash(); hash != nil {
			return hash
		}
	}
	return nil
}

func (l *logins) guesser(key string, tries int) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.guessers[key]
	if known == nil {
		if len(l.guessers) >= guessersKept {
			for key, g := range l.guessers {
				if g.Tokens() >= float64(g.Burst()) || len(l.guessers) >= 2*guessersKept {
					delete(l.guessers, key)
				}
			}
		}
		known = rate.NewLimiter(rate.Every(tryEvery), tries)
		l.guessers[key] = known
	}
	return known
}

// maxPasswordBytes is how much of a password bcrypt compares. It ignores the rest.
const maxPasswordBytes = 72

// hashPassword hashes a password for storing; an empty one is none.
func (l *logins) hashPassword(ctx context.Context, password string) ([]byte, error) {
	if password == "" {
		return nil, nil
	}
	leave, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), l.cost)
	if errors.Is(err, bcrypt.ErrPasswordTooLong) {
		return nil, refused(logv1.Reason_REASON_INVALID_ARGUMENT, "a password must have at most 72 bytes")
	}
	if err == nil {
		err = ctx.Err() // it took its time, and the caller may have gone
	}
	return hash, err
}
