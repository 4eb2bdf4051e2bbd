package secure

import (
	"cmp"
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxClientCertificates limits memory, a node's status and the number of metric series.
	maxClientCertificates = 250
	// maxUserBytes limits a recorded name.
	maxUserBytes = 128
	// clientNotice is how long before its expiry a certificate is due, at most.
	clientNotice = 14 * 24 * time.Hour
	// shortLifetime is the lifetime up to which a certificate is assumed to be renewed automatically.
	shortLifetime = 8 * 24 * time.Hour
	// activeFor is how long a certificate counts as active after its last connection has closed, at least.
	activeFor = time.Minute
	// rememberFor is how long an unused certificate is remembered. It covers weekly jobs.
	rememberFor = 8 * 24 * time.Hour
)

// ClientUse is a certificate with which a user has connected.
type ClientUse struct {
	// User is the certificate's common name.
	User    string
	Expires time.Time
	// Due reports whether it should have been renewed by now.
	Due bool
	// Active reports whether a connection is using it, or just has.
	Active bool
}

// MostUrgent returns the certificate of each user that needs renewal first, most urgent first. One that
// is not active has been replaced if the user has a later one, whichever node has seen that.
func MostUrgent(all []ClientUse) (urgent []ClientUse) {
	latest := make(map[string]int64)
	for _, use := range all {
		latest[use.User] = max(latest[use.User], use.Expires.Unix())
	}
	listed := make(map[string]bool)
	for _, use := range slices.SortedFunc(slices.Values(all), byUrgency) {
		if !listed[use.User] && (use.Active || use.Expires.Unix() == latest[use.User]) {
			listed[use.User], urgent = true, append(urgent, use)
		}
	}
	return urgent[:min(len(urgent), maxClientCertificates)]
}

func byUrgency(a, b ClientUse) int {
	switch {
	case a.Due && !b.Due:
		return -1
	case b.Due && !a.Due:
		return 1
	}
	return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.User, b.User))
}

// userOf returns a certificate's common name or, without one, its first other name, such as a SPIFFE ID.
func userOf(cert *x509.Certificate) string {
	name := cert.Subject.CommonName
	if name == "" && len(cert.URIs) > 0 {
		name = cert.URIs[0].String()
	} else if name == "" && len(cert.DNSNames) > 0 {
		name = cert.DNSNames[0]
	}
	return strings.ToValidUTF8(name[:min(len(name), maxUserBytes)], "?")
}

// clients records the certificates of a port's clients.
type clients struct {
	mu   sync.Mutex
	seen map[clientKey]*client
}

type clientKey struct {
	user    string
	expires int64 // Unix seconds
}

type client struct {
	clientKey
	lifetime       time.Duration
	open           int
	opened, closed time.Time // the last time for each
	// pause is the longest time without a connection since the user has a later certificate. A job that
	// still has this one thus keeps it active between its runs.
	pause time.Duration
}

func (c *client) use(now time.Time) ClientUse {
	use := ClientUse{User: c.user, Expires: time.Unix(c.expires, 0)}
	use.Active = c.open > 0 || now.Sub(c.closed) < activeFor+2*c.pause
	if c.lifetime <= shortLifetime {
		now = c.opened // its successor appears only with the next connection, however late
	}
	// Automatic renewals happen after half or two thirds of the lifetime.
	use.Due = use.Expires.Sub(now) < min(clientNotice, c.lifetime/4)
	return use
}

// obsolete reports whether the certificate can be forgotten.
func (c *client) obsolete(now time.Time) bool {
	use := c.use(now)
	switch expired := now.After(use.Expires); {
	case expired && !use.Due:
		return true
	case expired:
		return c.open == 0 && now.Sub(c.closed) > 24*time.Hour
	}
	return c.open == 0 && now.Sub(c.closed) > rememberFor
}

// connect records a connection with a verified certificate, until its result is called once.
func (cs *clients) connect(cert *x509.Certificate) (disconnect func()) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	key, now := clientKey{userOf(cert), cert.NotAfter.Unix()}, time.Now()
	c := cs.seen[key]
	if c == nil {
		c = &client{clientKey: key, lifetime: cert.NotAfter.Sub(cert.NotBefore)}
		cs.seen[key] = c
	} else if c.open == 0 && cs.hasLater(key) {
		c.pause = max(c.pause, now.Sub(c.closed))
	}
	c.open, c.opened = c.open+1, now
	if len(cs.seen) > maxClientCertificates {
		cs.evict(now)
	}
	return func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		c.open, c.closed = c.open-1, time.Now()
	}
}

func (cs *clients) hasLater(key clientKey) bool {
	for other := range cs.seen {
		if other.user == key.user && other.expires > key.expires {
			return true
		}
	}
	return false
}

// evict forgets the least urgent certificate, and the inactive ones that it has replaced.
func (cs *clients) evict(now time.Time) {
	last := slices.MaxFunc(slices.Collect(maps.Values(cs.seen)), func(a, b *client) int { return byUrgency(a.use(now), b.use(now)) })
	maps.DeleteFunc(cs.seen, func(_ clientKey, c *client) bool { return c == last || c.user == last.user && !c.use(now).Active })
}

// Clients returns the certificates with which clients have connected recently, most urgent first. p may be nil.
func (p *Port) Clients() (all []ClientUse) {
	if p == nil {
		return nil
	}
	p.clients.mu.Lock()
	defer p.clients.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(p.clients.seen, func(_ clientKey, c *client) bool { return c.obsolete(now) })
	for _, c := range p.clients.seen {
		all = append(all, c.use(now))
	}
	slices.SortFunc(all, byUrgency)
	return all
}
