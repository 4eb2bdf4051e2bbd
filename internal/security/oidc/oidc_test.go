package oidc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
)

func newIssuers(t *testing.T, settings ...config.Issuer) Issuers {
	all, err := New(settings, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestVerify(t *testing.T) {
	a, b := oidctest.Start(t), oidctest.Start(t)
	all := newIssuers(t, config.Issuer{Name: "a", Audience: oidctest.Audience, URL: a.URL, CAFile: a.CAFile},
		config.Issuer{Name: "b", Audience: oidctest.Audience, URL: b.URL, CAFile: b.CAFile})
	for _, i := range all {
		i.refresh(t.Context())
	}
	now := time.Now()
	for _, changes := range []map[string]any{
		nil, {"aud": oidctest.Audience}, {"aud": []string{"other", oidctest.Audience}}, {"exp": now.Unix() - 59}, {"nbf": now.Unix() + 59},
	} {
		if user, err := all.Verify(t.Context(), b.Token("root", changes), now); user != "b:root" {
			t.Errorf("with %v: user %q, %v", changes, user, err)
		}
	}
	invalid := a.Invalid("app")
	invalid[b.Token("app", map[string]any{"iss": a.URL})] = "signature"
	for token, want := range invalid {
		if _, err := all.Verify(t.Context(), token, time.Now()); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(err.Error(), token) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestFetch(t *testing.T) {
	i := oidctest.Start(t)
	const discovery = "/.well-known/openid-configuration"
	i.Mux.Handle("/moved", http.RedirectHandler("/keys", http.StatusFound))
	i.Serve("/large", map[string]any{"keys": []string{strings.Repeat("x", maxDocumentBytes)}})
	i.Serve("/other"+discovery, map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"})
	i.Serve("/plain"+discovery, map[string]string{"issuer": i.URL + "/plain", "jwks_uri": strings.Replace(i.URL, "https", "http", 1)})
	for want, cfg := range map[string]config.Issuer{
		"status 302":       {URL: i.URL, CAFile: i.CAFile, KeysURL: i.URL + "/moved"},
		"1 MiB":            {URL: i.URL, CAFile: i.CAFile, KeysURL: i.URL + "/large"},
		"JWK set":          {URL: i.URL, CAFile: i.CAFile, KeysURL: i.URL + discovery},
		"match it exactly": {URL: i.URL + "/other", CAFile: i.CAFile},
		"no https URL":     {URL: i.URL + "/plain", CAFile: i.CAFile},
		"certificate":      {URL: i.URL},
	} {
		if _, err := fetchKeys(t.Context(), cfg); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}

	i.Serve("/odd", map[string]any{"keys": []any{map[string]string{"kty": "RSA", "x5t": "="}}})
	if set, err := fetchKeys(t.Context(), config.Issuer{URL: i.URL, CAFile: i.CAFile, KeysURL: i.URL + "/odd"}); err != nil || set.ignored == "" {
		t.Errorf("a key that does not parse has no reason: %v, %v", set, err)
	}

	var sent atomic.Value
	i.Mux.HandleFunc("/private", func(w http.ResponseWriter, r *http.Request) {
		sent.Store(r.Header.Get("Authorization"))
		_, _ = fmt.Fprint(w, `{"keys":[]}`)
	})
	cfg := config.Issuer{CAFile: i.CAFile, KeysURL: i.URL + "/private", TokenFile: filepath.Join(t.TempDir(), "token")}
	for range 2 {
		token := i.Token("node", nil)
		oidctest.Write(cfg.TokenFile, token)
		if set, err := fetchKeys(t.Context(), cfg); err != nil || set.iss != i.URL || sent.Load() != "Bearer "+token {
			t.Errorf("with a token file: %v, %v", set, err)
		}
	}
}

func TestKeyCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const iss = "https://issuer.invalid"
		key, all := oidctest.NewKey(), newIssuers(t, config.Issuer{Name: "a", Audience: oidctest.Audience, URL: iss})
		var fetches atomic.Int64
		var published atomic.Pointer[string] // the key's ID, or nil in an outage
		all[0].fetch = func(context.Context, config.Issuer) (*keySet, error) {
			if fetches.Add(1); published.Load() == nil {
				return nil, errors.New("outage")
			}
			return &keySet{iss: iss, keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: *published.Load()}}, fetched: time.Now()}, nil
		}
		go all[0].Run(t.Context())
		const valid, unknown, unavailable = "<nil>", "not among the keys", "cannot fetch"
		check := func(after time.Duration, id, want string) {
			t.Helper()
			<-time.After(after)
			synctest.Wait()
			token := oidctest.Signer{URL: iss, KeyID: id, Method: jwt.SigningMethodES256, Key: key}.Token("app", nil)
			if _, err := all.Verify(t.Context(), token, time.Now()); !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("key %s: got %v, want %s", id, err, want)
			}
		}
		check(0, "first", unavailable)
		published.Store(new("first"))
		check(demandInterval, "first", valid)
		fetches.Store(0)
		for n := range 1000 {
			check(30*time.Millisecond, fmt.Sprint(n), unknown)
		}
		if n := fetches.Load(); n < 2 || n > 3 {
			t.Errorf("%d fetches in 30 s", n)
		}
		published.Store(new("second"))
		check(0, "first", valid)
		check(refreshInterval, "first", unknown)
		published.Store(nil)
		check(maxKeyAge-time.Minute, "second", valid)
		check(0, "third", unavailable)
		check(time.Minute, "second", unavailable)
		if age := all[0].KeysAge(); age != maxKeyAge {
			t.Errorf("the keys' age is %v", age)
		}
	})
}
