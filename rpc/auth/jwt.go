package auth

import (
	"crypto"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// JWTs signs and checks JSON Web Tokens with etcd's claims: username, revision and exp.
// A nil JWTs knows none.
type JWTs struct {
	method jwt.SigningMethod
	// private signs, public checks. Without a private key, others sign.
	private, public any
	ttl             time.Duration
}

// NewJWTs reads the keys.
func NewJWTs(cfg *config.JWT) (*JWTs, error) {
	j := &JWTs{method: jwt.GetSigningMethod(cfg.SignMethod), ttl: cfg.TTL}
	var err error
	switch j.method.(type) {
	case *jwt.SigningMethodRSA, *jwt.SigningMethodRSAPSS:
		err = readKeys(j, cfg, jwt.ParseRSAPrivateKeyFromPEM, jwt.ParseRSAPublicKeyFromPEM)
	case *jwt.SigningMethodECDSA:
		err = readKeys(j, cfg, jwt.ParseECPrivateKeyFromPEM, jwt.ParseECPublicKeyFromPEM)
	case *jwt.SigningMethodEd25519:
		err = readKeys(j, cfg, jwt.ParseEdPrivateKeyFromPEM, jwt.ParseEdPublicKeyFromPEM)
	case *jwt.SigningMethodHMAC:
		err = j.readSecret(cfg)
	default:
		return nil, fmt.Errorf("sign-method=%s must be one of RS256, PS256, ES256, HS256, the same with 384 or 512, and EdDSA", cfg.SignMethod)
	}
	if err != nil {
		return nil, err
	}
	return j, j.fit(cfg)
}

// readSecret reads the secret that both signs and checks. It is any bytes.
func (j *JWTs) readSecret(cfg *config.JWT) error {
	if cfg.PrivateKey == "" {
		return fmt.Errorf("sign-method=%s requires priv-key=FILE, a file that contains a secret", cfg.SignMethod)
	}
	secret, err := os.ReadFile(cfg.PrivateKey)
	if err != nil {
		return fmt.Errorf("priv-key: %w", err)
	}
	if len(secret) == 0 {
		return fmt.Errorf("priv-key=%s is empty: fill it with a long random secret", cfg.PrivateKey)
	}
	j.private, j.public = secret, secret
	return nil
}

// readKeys reads the keys from the files that there are.
func readKeys[Private, Public any](j *JWTs, cfg *config.JWT, private func([]byte) (Private, error), public func([]byte) (Public, error)) error {
	if cfg.PrivateKey == "" && cfg.PublicKey == "" {
		return fmt.Errorf("sign-method=%s requires priv-key=FILE to sign tokens, or pub-key=FILE to verify tokens issued elsewhere", cfg.SignMethod)
	}
	if cfg.PrivateKey != "" {
		key, err := readKey("priv-key", cfg.PrivateKey, private)
		if err != nil {
			return err
		}
		j.private, j.public = key, any(key).(crypto.Signer).Public()
	}
	if cfg.PublicKey != "" {
		key, err := readKey("pub-key", cfg.PublicKey, public)
		if err != nil {
			return err
		}
		j.public = key
	}
	return nil
}

func readKey[Key any](name, file string, parse func([]byte) (Key, error)) (key Key, err error) {
	text, err := fileutil.ReadText(file)
	if err != nil {
		return key, fmt.Errorf("%s: %w", name, err)
	}
	if key, err = parse(text); err != nil {
		return key, fmt.Errorf("%s=%s is not a PEM key of the type that sign-method requires: specify another file (%w)", name, file, err)
	}
	return key, nil
}

// fit returns an error if the keys do not fit the method and each other.
func (j *JWTs) fit(cfg *config.JWT) error {
	if method, ok := j.method.(*jwt.SigningMethodECDSA); ok {
		if bits := j.public.(*ecdsa.PublicKey).Curve.Params().BitSize; bits != method.CurveBits {
			return fmt.Errorf("sign-method=%s requires a key of %d bits, not %d: specify another file or method", cfg.SignMethod, method.CurveBits, bits)
		}
	}
	if j.private == nil {
		return nil
	}
	const text = "anything"
	signature, err := j.method.Sign(text, j.private)
	if err != nil {
		return fmt.Errorf("priv-key=%s cannot sign with %s: specify another file (%w)", cfg.PrivateKey, cfg.SignMethod, err)
	}
	if j.method.Verify(text, signature, j.public) != nil {
		return fmt.Errorf("priv-key=%s does not match pub-key=%s: specify a matching key pair", cfg.PrivateKey, cfg.PublicKey)
	}
	return nil
}

// signs reports whether logins return JWTs.
func (j *JWTs) signs() bool { return j != nil && j.private != nil }

// sign returns a token for a user, by the rights of a revision.
func (j *JWTs) sign(u *user, revision uint64, now time.Time) (text string, expires time.Time, err error) {
	expires = now.Add(j.ttl).Truncate(time.Second)
	text, err = jwt.NewWithClaims(j.method, jwt.MapClaims{
		"username": u.GetName(), "revision": revision, "exp": expires.Unix(),
	}).SignedString(j.private)
	return text, expires, err
}

// is reports whether a text has the form of a JWT. Simple tokens have one dot.
func (j *JWTs) is(text string) bool { return j != nil && strings.Count(text, ".") == 2 }

// shown returns whose token was shown at some time. It has ended if the user's credentials
// changed after its revision, as simple tokens do.
func (j *JWTs) shown(text string, at time.Time) func(*table) *user {
	claims := sync.OnceValues(func() (jwt.MapClaims, error) { return j.verify(text, at) })
	return func(t *table) *user {
		claimed, err := claims()
		if err != nil {
			return nil
		}
		name, _ := claimed["username"].(string)
		revision, _ := claimed["revision"].(float64)
		if u := t.named(name); u != nil && revision >= float64(u.GetCredentials()) {
			return u
		}
		return nil
	}
}

func (j *JWTs) verify(text string, at time.Time) (jwt.MapClaims, error) {
	parsed, err := jwt.Parse(text, func(*jwt.Token) (any, error) { return j.public, nil },
		jwt.WithValidMethods([]string{j.method.Alg()}), jwt.WithTimeFunc(func() time.Time { return at }))
	if err != nil {
		return nil, err
	}
	claims, ok := parsed.Claims.(jwt.MapClaims)
	if !ok {
		return nil, errors.New("the token has no claims")
	}
	return claims, nil
}
