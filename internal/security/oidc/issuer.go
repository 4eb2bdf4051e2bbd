package oidc

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// refreshInterval follows a successful fetch, and retryInterval a failed one.
	refreshInterval = 5 * time.Minute
	retryInterval   = 30 * time.Second
	// demandInterval limits the fetches that logins cause, because anybody can name an unknown key.
	demandInterval = 10 * time.Second
	// maxKeyAge is how long keys stay in use while fetches fail.
	maxKeyAge = 24 * time.Hour
	// loginWait is how long a login waits for a fetch. It leaves the client time for another node.
	loginWait = 2 * time.Second
)

// keySet is the result of a fetch. It does not change.
type keySet struct {
	iss     string
	keys    []jose.JSONWebKey
	fetched time.Time
	// ignored explains, in parentheses, why one of the issuer's keys is missing. It may be empty.
	ignored string
}

// matching returns the keys with an ID, or all if that is empty.
func (s *keySet) matching(id string) (keys []jose.JSONWebKey) {
	for _, key := range s.keys {
		if (id == "" || key.KeyID == id) && time.Since(s.fetched) < maxKeyAge {
			keys = append(keys, key)
		}
	}
	return keys
}

// Issuer caches the keys of one issuer. It is safe for concurrent use.
type Issuer struct {
	cfg   config.Issuer
	log   zerolog.Logger
	fetch func(context.Context, config.Issuer) (*keySet, error)
	keys  atomic.Pointer[keySet]
	// demands passes the fetches that logins need to Run.
	demands chan *demand

	mu     sync.Mutex
	latest *demand
}

// demand is a fetch that logins share.
type demand struct {
	made      time.Time
	done      chan struct{}
	succeeded atomic.Bool
}

func newIssuer(cfg config.Issuer, log zerolog.Logger) (*Issuer, error) {
	from, err := openSource(cfg)
	if err != nil {
		return nil, err
	}
	i := &Issuer{cfg: cfg, log: log.With().Str("issuer", cfg.Name).Logger(), fetch: fetchKeys, demands: make(chan *demand, 1)}
	i.keys.Store(&keySet{iss: from.iss, fetched: time.Now()})
	return i, nil
}

// Name returns the prefix of the issuer's users.
func (i *Issuer) Name() string { return i.cfg.Name }

// KeysAge returns the time since the last successful fetch or, before the first, since New.
func (i *Issuer) KeysAge() time.Duration { return time.Since(i.keys.Load().fetched) }

// Run fetches the keys until ctx is done.
func (i *Issuer) Run(ctx context.Context) {
	for succeeded := i.refresh(ctx); ; {
		interval := retryInterval
		if succeeded {
			interval = refreshInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
			succeeded = i.refresh(ctx)
		case d := <-i.demands:
			succeeded = i.refresh(ctx)
			d.succeeded.Store(succeeded)
			close(d.done)
		}
	}
}

func (i *Issuer) refresh(ctx context.Context) (succeeded bool) {
	set, err := i.fetch(ctx, i.cfg)
	if err != nil {
		if ctx.Err() == nil {
			i.log.Warn().Err(err).Msg("cannot fetch the signing keys of an issuer; retrying, and using any earlier keys for up to 24 hours")
		}
		return false
	}
	if len(set.keys) == 0 {
		i.log.Warn().Msg("an issuer publishes no RS256 or ES256 signing key, so its ID tokens are rejected")
	}
	i.keys.Store(set)
	return true
}

// keysFor returns the keys that may have signed a token, fetching them if necessary.
func (i *Issuer) keysFor(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	if keys := i.keys.Load().matching(id); len(keys) > 0 {
		return keys, nil
	}
	d := i.demand()
	pause.Unless(ctx, d.done, loginWait)
	current := d.succeeded.Load() // before the keys are read
	switch keys := i.keys.Load().matching(id); {
	case len(keys) > 0:
		return keys, nil
	case current:
		return nil, fmt.Errorf("the ID token's signing key is not among the keys of issuer %q%s; request a new token", i.Name(), i.keys.Load().ignored)
	}
	return nil, fmt.Errorf("%w of issuer %q; its log has the cause", ErrUnavailable, i.Name())
}

// demand returns a recent fetch, or requests one.
func (i *Issuer) demand() *demand {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.latest == nil || time.Since(i.latest.made) >= demandInterval && len(i.demands) == 0 {
		i.latest = &demand{made: time.Now(), done: make(chan struct{})}
		i.demands <- i.latest
	}
	return i.latest
}
