package oidc

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/security/secure"
)

const (
	fetchTimeout     = 8 * time.Second
	maxDocumentBytes = 1 << 20
	maxKeys          = 256
	minRSABits       = 2048
)

// source has the contents of an issuer's local files. Each fetch reads them again, because they are rotated.
type source struct {
	iss, bearer string
	client      *http.Client
}

func openSource(cfg config.Issuer) (*source, error) {
	tls, err := secure.ForClient(secure.Files{CA: cfg.CAFile}, secure.Files{CA: "ca-file"})
	if err != nil {
		return nil, err
	}
	s := &source{iss: cfg.URL, client: &http.Client{
		Transport:     &http.Transport{TLSClientConfig: tls, TLSHandshakeTimeout: fetchTimeout, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if cfg.TokenFile != "" {
		if s.bearer, err = fileutil.ReadToken(cfg.TokenFile); err != nil {
			return nil, fmt.Errorf("token-file: %w", err)
		}
	}
	if s.iss == "" {
		_, claims, err := parse(s.bearer)
		if s.iss = claims.Issuer; err != nil || s.iss == "" {
			return nil, fmt.Errorf("token-file: %s is not an RS256 or ES256 token that names its issuer; set url", cfg.TokenFile)
		}
	}
	return s, nil
}

func fetchKeys(ctx context.Context, cfg config.Issuer) (*keySet, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	s, err := openSource(cfg)
	if err != nil {
		return nil, err
	}
	url, bearer := cfg.KeysURL, s.bearer
	if url == "" {
		bearer = ""
		if url, err = s.discover(ctx); err != nil {
			return nil, err
		}
	}
	var document struct{ Keys []json.RawMessage }
	if err := s.get(ctx, url, bearer, &document); err != nil {
		return nil, err
	}
	if document.Keys == nil || len(document.Keys) > maxKeys {
		return nil, fmt.Errorf("%s did not return a JWK set of at most %d keys", url, maxKeys)
	}
	set := &keySet{iss: s.iss, fetched: time.Now()}
	for _, raw := range document.Keys {
		var key jose.JSONWebKey
		if err := key.UnmarshalJSON(raw); err != nil { // RFC 7517 requires ignoring such keys
			set.ignored = fmt.Sprintf(" (a key is ignored: %.200s)", err)
		} else if usable(key) {
			set.keys = append(set.keys, key)
		} else if key.Use != "enc" {
			set.ignored = fmt.Sprintf(" (the key %.100q is ignored, because it is not a signing key for RS256 or ES256)", key.KeyID)
		}
	}
	return set, nil
}

// usable reports whether a key verifies signatures with an accepted algorithm.
func usable(key jose.JSONWebKey) bool {
	isFor := func(algorithm string) bool {
		return (key.Use == "" || key.Use == "sig") && (key.Algorithm == "" || key.Algorithm == algorithm)
	}
	switch public := key.Key.(type) {
	case *rsa.PublicKey:
		return isFor("RS256") && public.N.BitLen() >= minRSABits
	case *ecdsa.PublicKey:
		return isFor("ES256") && public.Curve == elliptic.P256()
	}
	return false
}

// discover returns the URL of the keys.
func (s *source) discover(ctx context.Context) (string, error) {
	var document struct {
		Issuer  string `json:"issuer"`
		KeysURL string `json:"jwks_uri"`
	}
	url := strings.TrimSuffix(s.iss, "/") + "/.well-known/openid-configuration"
	switch err := s.get(ctx, url, "", &document); {
	case err != nil:
		return "", err
	case document.Issuer != s.iss:
		return "", fmt.Errorf("%s describes the issuer %.200q; url must match it exactly", url, document.Issuer)
	case !config.IsHTTPS(document.KeysURL):
		return "", fmt.Errorf("%s has no https URL in jwks_uri; set jwks-url", url)
	}
	return document.KeysURL, nil
}

// get sends no Accept header, because Kubernetes rejects application/json for its keys.
func (s *source) get(ctx context.Context, url, bearer string, document any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	if bearer != "" {
		req.Header.Set("Authorization", "Bearer "+bearer)
	}
	res, err := s.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	switch status := res.StatusCode; {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fmt.Errorf("%s responded with status %d; set jwks-url, and token-file to a token for the issuer's own audience", url, status)
	case status != http.StatusOK:
		return fmt.Errorf("%s responded with status %d instead of 200", url, status)
	}
	if err := json.NewDecoder(io.LimitReader(res.Body, maxDocumentBytes)).Decode(document); err != nil {
		return fmt.Errorf("%s did not return a JSON document of at most 1 MiB: %w", url, err)
	}
	return nil
}
