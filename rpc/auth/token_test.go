package auth

import (
	"fmt"
	"strings"
	"testing"
	"time"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func TestToken(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	issued := token{user: 7, credentials: 2, expires: now.Add(time.Minute)}
	text := issued.sign([]byte("key"))
	if got, valid := verify([]byte("key"), text, now); !valid || got != issued {
		t.Errorf("got %+v, valid %v", got, valid)
	}
	fields, signature, _ := strings.Cut(text, ".")
	other := token{user: 8, credentials: 2, expires: issued.expires}.sign([]byte("key"))
	for name, test := range map[string]struct {
		key, text string
		at        time.Time
	}{
		"expired":              {"key", text, now.Add(time.Minute)},
		"another key":          {"kez", text, now},
		"users are off":        {"", token{user: 7, expires: now.Add(time.Minute)}.sign(nil), now},
		"no signature":         {"key", fields, now},
		"another user's":       {"key", strings.Split(other, ".")[0] + "." + signature, now},
		"not a token":          {"key", "root", now},
		"empty":                {"key", "", now},
		"signed, but no field": {"key", "." + signature, now},
	} {
		if _, valid := verify([]byte(test.key), test.text, test.at); valid {
			t.Errorf("%s: valid", name)
		}
	}
}

// A token that was shown a moment ago is not checked again, and ends at its time all the same.
func TestRecentTokens(t *testing.T) {
	key, began := []byte("key"), time.Unix(1_800_000_000, 0)
	in := newTable(&queryv1.Rights{TokenKey: key, Users: []*queryv1.User{{Name: "ada", Id: 7}}})
	text := token{user: 7, expires: began.Add(2 * time.Second)}.sign(key)
	var r recent
	checks := 0
	check := func(text string, at time.Time) func(*table) *user {
		checks++
		return shown(text, at)
	}
	for _, test := range []struct {
		after  time.Duration
		checks int
		valid  bool
	}{{0, 1, true}, {999 * time.Millisecond, 1, true}, {time.Second, 2, true}, {1999 * time.Millisecond, 2, true}, {2 * time.Second, 3, false}} {
		valid := r.shown(text, began.Add(test.after), key, check)(in) != nil
		if valid != test.valid || checks != test.checks {
			t.Errorf("after %v: valid %v, %d checks, want %+v", test.after, valid, checks, test)
		}
	}
	if r.shown(text, began, key, check); r.shown(text, began, []byte("another"), check)(newTable(&queryv1.Rights{TokenKey: []byte("another")})) != nil || checks != 5 {
		t.Errorf("the token counts with another key, or is not checked for it: %d checks", checks)
	}
	for i := range 2 * mostRecent {
		r.shown(fmt.Sprint(i), began, key, check)
	}
	r.shown(strings.Repeat("x", 1<<20), began, key, check)
	if len(r.logins) > mostRecent || r.logins[strings.Repeat("x", 1<<20)] != nil {
		t.Errorf("%d tokens are kept, or a long one", len(r.logins))
	}
}
