package secure

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// warnBefore is how long before a certificate expires the log warns of it, once in each
// warnEvery.
const (
	warnBefore = 30 * 24 * time.Hour
	warnEvery  = 24 * time.Hour
)

// Expires returns when the first of the certificates in use expires.
func (p *Port) Expires() time.Time {
	_, end := p.cfg.firstToExpire(p.current().own)
	return end
}

// CAExpires returns when the port's CAs expire, or the zero time if it has none.
func (p *Port) CAExpires() time.Time { return p.current().caEnd }

func (c *Config) firstToExpire(o own) (file string, end time.Time) {
	if o.client != nil && o.client.Leaf.NotAfter.Before(o.pair.Leaf.NotAfter) {
		return c.Files.ClientCert, o.client.Leaf.NotAfter
	}
	return c.Files.Cert, o.pair.Leaf.NotAfter
}

// endOfCAs returns when the first CA in the chain of the node's certificate expires. Other CAs in the
// file do not count, because an old one remains there during a rotation. If none of them is in the chain,
// they are for the other side, and the last to expire counts.
func (m *material) endOfCAs() time.Time {
	byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	chain := []*x509.Certificate{m.pair.Leaf}
	for _, der := range m.pair.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil { // the other side reports a damaged one
			chain = append(chain, cert)
		}
	}
	top := chain[len(chain)-1]
	issuers := slices.DeleteFunc(slices.Clone(m.cas), func(ca *x509.Certificate) bool { return top.CheckSignatureFrom(ca) != nil })
	if len(issuers) == 0 {
		issuers = m.cas
	}
	if len(issuers) > 0 {
		chain = append(chain, slices.MaxFunc(issuers, byEnd))
	}
	if len(chain) == 1 {
		return time.Time{}
	}
	return slices.MinFunc(chain[1:], byEnd).NotAfter
}

// warnOfEnd logs if the certificate or its CA expires soon. p.mu must be locked.
func (p *Port) warnOfEnd() {
	if p.cfg.Auto != nil || time.Since(p.mu.warned) < warnEvery {
		return
	}
	file, end := p.cfg.firstToExpire(p.mu.newest.own)
	if time.Until(end) <= warnBefore {
		p.mu.warned = time.Now()
		p.cfg.Warn(fmt.Sprintf("%s expires on %s: replace the files before then; no restart is needed", file, day(end)))
	}
	if end := p.mu.newest.caEnd; !end.IsZero() && time.Until(end) <= warnBefore {
		p.mu.warned = time.Now()
		p.cfg.Warn(fmt.Sprintf("a CA for %s expires on %s: rotate it before then, as docs/security.md describes", file, day(end)))
	}
}
