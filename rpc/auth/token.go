package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strings"
	"sync/atomic"
	"time"
)

// token is what a signed token says. It is not stored: it ends with its time, or when its
// user's credentials change. Its time is that to begin requests, streams and connections; what
// has begun goes on until its user or the right to it is gone.
type token struct {
	user, credentials uint64
	expires           time.Time
	// strict makes the token expire on open streams too. Logins with an ID token set it, because nothing
	// else ends their access when the issuer deletes an identity.
	strict bool
}

// sign encodes a token for clients: its fields and an HMAC of them.
func (t token) sign(key []byte) string {
	var fields []byte
	for _, field := range []uint64{t.user, t.credentials, uint64(t.expires.Unix())} {
		fields = binary.AppendUvarint(fields, field)
	}
	if t.strict {
		fields = append(fields, 1)
	}
	return base64.RawURLEncoding.EncodeToString(fields) + "." + base64.RawURLEncoding.EncodeToString(mac(key, fields))
}

// verify decodes a token, and reports whether it was signed with a key and has not expired.
func verify(key []byte, text string, now time.Time) (t token, valid bool) {
	t, fields := decode(text)
	_, signature, _ := strings.Cut(text, ".")
	sum, err := base64.RawURLEncoding.DecodeString(signature)
	if fields == nil || err != nil || len(key) == 0 || !hmac.Equal(sum, mac(key, fields)) {
		return token{}, false
	}
	return t, now.Before(t.expires)
}

// decode returns what a token claims, and its signed bytes, which are nil if it is malformed.
func decode(text string) (t token, fields []byte) {
	encoded, _, _ := strings.Cut(text, ".")
	fields, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return t, nil
	}
	var values [3]uint64
	rest := fields
	for i := range values {
		value, n := binary.Uvarint(rest)
		if n <= 0 {
			return t, nil
		}
		values[i], rest = value, rest[n:]
	}
	return token{user: values[0], credentials: values[1], expires: time.Unix(int64(values[2]), 0), strict: len(rest) > 0}, fields
}

// of returns the user that a token is for, nil if it has ended.
func (t *token) of(in *table) *user {
	if t == nil {
		return nil
	}
	if u := in.numbered(t.user); u != nil && u.GetCredentials() == t.credentials {
		return u
	}
	return nil
}

// shown returns whose token was shown at some time, once a table's key proves it.
func shown(text string, at time.Time) func(*table) *user {
	var proved atomic.Pointer[token]
	return func(t *table) *user {
		if proved.Load() == nil {
			if issued, valid := verify(t.GetTokenKey(), text, at); valid {
				proved.Store(&issued)
			}
		}
		return proved.Load().of(t)
	}
}

func mac(key, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	return h.Sum(nil)
}
