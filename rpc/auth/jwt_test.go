package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/conclavehq/conclave/internal/config"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// keyFiles writes a key pair as openssl does, and returns the files.
func keyFiles(t *testing.T, key crypto.Signer) (private, public string) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, block string, der []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: block, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	private = write("key.pem", "PRIVATE KEY", secret, err)
	open, err := x509.MarshalPKIXPublicKey(key.Public())
	return private, write("pub.pem", "PUBLIC KEY", open, err)
}

func rsaKey(t *testing.T) crypto.Signer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func ecKey(t *testing.T, curve elliptic.Curve) crypto.Signer {
	t.Helper()
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func edKey(t *testing.T) crypto.Signer {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func secretFile(t *testing.T, secret string, mode os.FileMode) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(secret), mode); err != nil {
		t.Fatal(err)
	}
	return file
}

// ada is a user whose credentials changed at revision 5.
func ada() *table {
	return newTable(&queryv1.Rights{Revision: 9, Users: []*queryv1.User{{Name: "ada", Id: 1, Credentials: 5}}})
}

// What a node signs counts on a node with the public key alone, by each method.
func TestJWTsOfAllMethods(t *testing.T) {
	now := time.Now()
	rsaPrivate, rsaPublic := keyFiles(t, rsaKey(t))
	ecPrivate, ecPublic := keyFiles(t, ecKey(t, elliptic.P256()))
	edPrivate, edPublic := keyFiles(t, edKey(t))
	secret := secretFile(t, "\xff\xfea secret\n", 0o600)
	for method, files := range map[string][2]string{
		"RS256": {rsaPrivate, rsaPublic}, "PS512": {rsaPrivate, rsaPublic}, "ES256": {ecPrivate, ecPublic}, "EdDSA": {edPrivate, edPublic},
		"HS256": {secret, ""},
	} {
		maker, err := NewJWTs(&config.JWT{SignMethod: method, PrivateKey: files[0], TTL: time.Minute})
		if err != nil {
			t.Errorf("%s: %v", method, err)
			continue
		}
		checking := &config.JWT{SignMethod: method, PublicKey: files[1]}
		if method == "HS256" {
			checking.PrivateKey = secret
		}
		checker, err := NewJWTs(checking)
		if err != nil {
			t.Errorf("%s: %v", method, err)
			continue
		}
		if checker.signs() != (method == "HS256") {
			t.Errorf("%s: a node without a private key signs, or one with it does not", method)
		}
		text, expires, err := maker.sign(ada().named("ada"), 9, now)
		if err != nil || !checker.is(text) || !expires.After(now) {
			t.Errorf("%s: %q until %v, %v", method, text, expires, err)
		}
		if u := checker.shown(text, now)(ada()); u.GetName() != "ada" {
			t.Errorf("%s: the token is that of %v", method, u)
		}
		if u := checker.shown(text, expires)(ada()); u != nil {
			t.Errorf("%s: the token counts after its time", method)
		}
	}
}

// Tokens that somebody else signed count with etcd's claims, and no others.
func TestForeignJWTs(t *testing.T) {
	now, key := time.Now(), rsaKey(t)
	_, public := keyFiles(t, key)
	j, err := NewJWTs(&config.JWT{SignMethod: "RS256", PublicKey: public})
	if err != nil {
		t.Fatal(err)
	}
	later := now.Add(time.Hour).Unix()
	pemText, err := os.ReadFile(public)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		what   string
		method jwt.SigningMethod
		key    any
		claims jwt.MapClaims
		valid  bool
	}{
		{"as etcd signs it", jwt.SigningMethodRS256, key, jwt.MapClaims{"username": "ada", "revision": 5, "exp": later}, true},
		{"a later revision than there is", jwt.SigningMethodRS256, key, jwt.MapClaims{"username": "ada", "revision": 1e15, "exp": later}, true},
		{"from before the password changed", jwt.SigningMethodRS256, key, jwt.MapClaims{"username": "ada", "revision": 4, "exp": later}, false},
		{"without a revision", jwt.SigningMethodRS256, key, jwt.MapClaims{"username": "ada", "exp": later}, false},
		{"without a user", jwt.SigningMethodRS256, key, jwt.MapClaims{"revision": 5, "exp": later}, false},
		{"an unknown user", jwt.SigningMethodRS256, key, jwt.MapClaims{"username": "grace", "revision": 5, "exp": later}, false},
		{"expired", jwt.SigningMethodRS256, key, jwt.MapClaims{"username": "ada", "revision": 5, "exp": now.Add(-time.Minute).Unix()}, false},
		{"another key", jwt.SigningMethodRS256, rsaKey(t), jwt.MapClaims{"username": "ada", "revision": 5, "exp": later}, false},
		{"another method", jwt.SigningMethodRS512, key, jwt.MapClaims{"username": "ada", "revision": 5, "exp": later}, false},
		{"no signature", jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, jwt.MapClaims{"username": "ada", "revision": 5, "exp": later}, false},
		{"the public key as a secret", jwt.SigningMethodHS256, pemText, jwt.MapClaims{"username": "ada", "revision": 5, "exp": later}, false},
	} {
		text, err := jwt.NewWithClaims(test.method, test.claims).SignedString(test.key)
		if err != nil {
			t.Errorf("%s: %v", test.what, err)
		}
		if got := j.shown(text, now)(ada()) != nil; got != test.valid {
			t.Errorf("%s: valid %v", test.what, got)
		}
	}
}

// A key that cannot work ends the start with a sentence that says what to do.
func TestJWTKeyMistakes(t *testing.T) {
	rsaPrivate, rsaPublic := keyFiles(t, rsaKey(t))
	_, otherPublic := keyFiles(t, rsaKey(t))
	p384, p384Public := keyFiles(t, ecKey(t, elliptic.P384()))
	for want, cfg := range map[string]config.JWT{
		"must be one of RS256":                  {SignMethod: "none", PrivateKey: rsaPrivate},
		"requires priv-key=FILE to sign tokens": {SignMethod: "RS256"},
		"requires priv-key=FILE, a file that":   {SignMethod: "HS256", PublicKey: rsaPublic},
		"is empty":                              {SignMethod: "HS256", PrivateKey: secretFile(t, "", 0o600)},
		"no such file":                          {SignMethod: "RS256", PrivateKey: filepath.Join(t.TempDir(), "missing")},
		"is not a PEM key of the type":          {SignMethod: "RS256", PrivateKey: p384},
		"does not match pub-key=" + otherPublic: {SignMethod: "RS256", PrivateKey: rsaPrivate, PublicKey: otherPublic},
		"requires a key of 256 bits, not 384":   {SignMethod: "ES256", PublicKey: p384Public},
	} {
		if _, err := NewJWTs(&cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %s", cfg, err, want)
		}
	}
}
