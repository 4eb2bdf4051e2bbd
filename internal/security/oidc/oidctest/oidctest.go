// Package oidctest runs an OIDC issuer on loopback, for tests.
package oidctest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
)

// Audience is that of valid tokens.
const Audience = "conclave"

// Signer makes tokens with another library than the one that verifies them.
type Signer struct {
	// URL is the claim iss.
	URL, KeyID string
	Method     jwt.SigningMethod
	Key        any
}

// Token returns a new token that is valid for an hour. changes replace its claims, or with nil remove them.
func (s Signer) Token(subject string, changes map[string]any) string {
	claims := jwt.MapClaims{"iss": s.URL, "aud": []string{Audience}, "sub": subject, "exp": time.Now().Add(time.Hour).Unix(), "jti": rand.Text()}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	token := jwt.NewWithClaims(s.Method, claims)
	token.Header["kid"] = s.KeyID
	return must(token.SignedString(s.Key))
}

// Expired returns a token that has expired.
func (s Signer) Expired(subject string) string {
	return s.Token(subject, map[string]any{"exp": time.Now().Add(-61 * time.Second).Unix()})
}

// Invalid maps tokens with one defect each to a part of their error.
func (s Signer) Invalid(subject string) map[string]string {
	with := func(claim string, value any) string { return s.Token(subject, map[string]any{claim: value}) }
	signed := func(method jwt.SigningMethod, key any) string {
		return Signer{s.URL, s.KeyID, method, key}.Token(subject, nil)
	}
	later := time.Now().Add(10 * time.Minute).Unix()
	return map[string]string{
		with("aud", "other"):                           "audience",
		with("aud", []string{"other", Audience + "2"}): "audience",
		with("aud", nil):                               "audience",
		with("iss", s.URL+"/"):                         "issuer",
		with("iss", nil):                               "issuer",
		with("sub", nil):                               "no subject",
		with("sub", 1):                                 "well-formed",
		with("exp", nil):                               "no expiration time",
		s.Expired(subject):                             "expired at",
		with("nbf", later):                             "not valid yet",
		with("iat", later):                             "not valid yet",
		with("padding", make([]byte, 16<<10)):          "16 KiB",
		signed(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType): "algorithm",
		signed(jwt.SigningMethodHS256, []byte("secret")):                "algorithm",
		signed(jwt.SigningMethodES256, NewKey()):                        "signature",
		"not.a.jwt":                                                     "well-formed",
	}
}

// NewKey returns a key for ES256.
func NewKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// Issuer serves discovery, and its key at /keys.
type Issuer struct {
	Signer
	Mux    *http.ServeMux
	CAFile string
}

// Start starts an issuer that ends with the test.
func Start(t testing.TB) *Issuer {
	key, mux := NewKey(), http.NewServeMux()
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	i := &Issuer{Signer{server.URL, "first", jwt.SigningMethodES256, key}, mux, filepath.Join(t.TempDir(), "ca.pem")}
	i.Serve("/.well-known/openid-configuration", map[string]string{"issuer": i.URL, "jwks_uri": i.URL + "/keys"})
	i.Serve("/keys", map[string]any{"keys": []any{map[string]string{"kty": "unknown"}, jose.JSONWebKey{Key: key.Public(), KeyID: i.KeyID}}})
	Write(i.CAFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return i
}

// Serve adds a JSON document.
func (i *Issuer) Serve(path string, document any) {
	body := must(json.Marshal(document))
	i.Mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) })
}

// Setting returns the value of --auth-issuers. The users are named test:SUBJECT.
func (i *Issuer) Setting() string {
	return "name=test,audience=" + Audience + ",url=" + i.URL + ",ca-file=" + i.CAFile
}

// Write replaces a file atomically with a line of text, and returns its path.
func Write(path, text string) string {
	temporary := must(path+".new", os.WriteFile(path+".new", []byte(text+"\n"), 0o600))
	return must(path, os.Rename(temporary, path))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
