// Package oidc verifies OpenID Connect ID tokens, following RFC 8725, and keeps the signing keys of their
// issuers in memory. Its errors name the failed check, and never contain a token.
package oidc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// leeway is how far an issuer's clock may differ from the cluster's.
const leeway = time.Minute

// ErrUnavailable means that a token may be valid, but this node lacks the keys to verify it.
var ErrUnavailable = errors.New("this node cannot fetch the signing keys")

// Issuers are the issuers that a node trusts.
type Issuers []*Issuer

// New checks the local files of the issuers. It sends no request; the caller must call Run of each.
func New(settings []config.Issuer, log zerolog.Logger) (all Issuers, _ error) {
	for _, cfg := range settings {
		i, err := newIssuer(cfg, log)
		if err != nil {
			return nil, fmt.Errorf("issuer %q: %w", cfg.Name, err)
		}
		if same := all.find(i.keys.Load().iss, jwt.Audience{cfg.Audience}); same != nil && same.cfg.Audience == cfg.Audience {
			return nil, fmt.Errorf("issuers %q and %q accept the same tokens: remove one, or change its audience", same.Name(), cfg.Name)
		}
		all = append(all, i)
	}
	return all, nil
}

// Has reports whether an issuer has the name.
func (all Issuers) Has(name string) bool {
	return slices.ContainsFunc(all, func(i *Issuer) bool { return i.Name() == name })
}

// find returns an issuer with the claim iss, preferring the first whose audience matches. It may be nil.
func (all Issuers) find(iss string, audience jwt.Audience) (found *Issuer) {
	for _, i := range all {
		if i.keys.Load().iss != iss {
			continue
		}
		if found = i; audience.Contains(i.cfg.Audience) {
			break
		}
	}
	return found
}

// Verify returns the user of an ID token, ISSUER:SUBJECT.
func (all Issuers) Verify(ctx context.Context, text string, now time.Time) (user string, _ error) {
	if len(all) == 0 {
		return "", errors.New("this node accepts no ID tokens; start it with --auth-issuers")
	}
	token, claims, err := parse(text)
	if err != nil {
		return "", err
	}
	i := all.find(claims.Issuer, claims.Audience)
	if i == nil {
		return "", fmt.Errorf("the ID token's issuer %.200q is not in --auth-issuers", claims.Issuer)
	}
	// The claims come first, so that a token that cannot be valid causes no fetch.
	if err := checkClaims(claims, i.cfg.Audience, now); err != nil {
		return "", err
	}
	keys, err := i.keysFor(ctx, token.Headers[0].KeyID)
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(keys, func(key jose.JSONWebKey) bool { return token.Claims(key.Key) == nil }) {
		return "", fmt.Errorf("the ID token's signature does not match the keys of issuer %q", i.Name())
	}
	return i.Name() + ":" + claims.Subject, nil
}

// parse decodes a token without verifying it. It drops the library's errors, which can quote the input.
func parse(text string) (_ *jwt.JSONWebToken, claims jwt.Claims, _ error) {
	if len(text) > fileutil.MaxTokenBytes {
		return nil, claims, errors.New("the ID token is larger than 16 KiB")
	}
	token, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{jose.RS256, jose.ES256})
	if _, other := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); other {
		return nil, claims, errors.New("the ID token's algorithm must be RS256 or ES256")
	}
	if err != nil || token.UnsafeClaimsWithoutVerification(&claims) != nil {
		return nil, claims, errors.New("the ID token is not a well-formed JWT")
	}
	return token, claims, nil
}

func checkClaims(claims jwt.Claims, audience string, now time.Time) error {
	future := func(at *jwt.NumericDate) bool { return at != nil && int64(*at) > now.Add(leeway).Unix() }
	switch {
	case !claims.Audience.Contains(audience):
		return fmt.Errorf("the ID token's audience does not include %q; request a token for that audience", audience)
	case claims.Subject == "":
		return errors.New("the ID token has no subject")
	case claims.Expiry == nil:
		return errors.New("the ID token has no expiration time")
	case int64(*claims.Expiry) <= now.Add(-leeway).Unix():
		return fmt.Errorf("the ID token expired at %s; write a new one to its file", claims.Expiry.Time().UTC().Format(time.RFC3339))
	case future(claims.NotBefore), future(claims.IssuedAt):
		return errors.New("the ID token is not valid yet; check the clocks of the issuer and the nodes")
	}
	return nil
}
