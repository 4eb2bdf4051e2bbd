package auth

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Guessing is bounded, for many tries at once as well, and other users and addresses are not
// affected.
func TestGuessingIsBounded(t *testing.T) {
	l := newLogins(bcrypt.MinCost)
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	none := newTable(&queryv1.Rights{})
	ada := &user{User: &queryv1.User{Name: "ada", PasswordHash: hash}}
	from := with(t.Context(), &caller{from: "10.0.0.1:5"})
	var guessing sync.WaitGroup
	for range 3 * triesPerUser {
		guessing.Go(func() {
			if right, _ := l.try(from, none, "ada", ada, "wrong"); right {
				t.Error("a wrong password is right")
			}
		})
	}
	guessing.Wait()
	if right, err := l.try(from, none, "ada", ada, "right"); right || err == nil {
		t.Errorf("after too many guesses: %v, %v", right, err)
	}
	if right, err := l.try(from, none, "grace", ada, "right"); !right {
		t.Errorf("another user: %v", err)
	}
	if right, err := l.try(with(t.Context(), &caller{from: "10.0.0.2:5"}), none, "ada", ada, "right"); !right {
		t.Errorf("from another address: %v", err)
	}
	if right, err := l.try(from, none, "nobody", nil, "nobody"); right || err != nil {
		t.Errorf("an unknown user: %v, %v", right, err)
	}
}

// A hash that bcrypt rejects early would reveal that a user does not exist.
func TestUnknownUsersHashIsValid(t *testing.T) {
	for configured, want := range map[int]int{0: bcrypt.DefaultCost, 5: 5} {
		hash := newLogins(configured).nobody
		if cost, err := bcrypt.Cost(hash); cost != want || err != nil {
			t.Errorf("the cost is %d, %v; want %d", cost, err, want)
		}
		if err := bcrypt.CompareHashAndPassword(hash, nil); !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
			t.Errorf("the comparison returns %v", err)
		}
	}
}

// Calls that would have to wait for too long for a processor are turned away at once.
func TestPasswordsAreNotQueuedForEver(t *testing.T) {
	l := newLogins(bcrypt.MinCost)
	l.waiting.Store(mostHashing)
	if _, err := l.hashPassword(t.Context(), "password"); !errors.Is(err, api.ErrOverloaded) {
		t.Errorf("got %v", err)
	}
}

// Who has a network of IPv6 has one guesser's share, not 2^64.
func TestOrigin(t *testing.T) {
	for from, want := range map[string]string{
		"10.0.0.1:5":               "10.0.0.1",
		"[::ffff:10.0.0.1]:5":      "10.0.0.1",
		"[2001:db8:1:2:3:4:5:6]:5": "2001:db8:1:2::/64",
		"[2001:db8:1:2::9]:7":      "2001:db8:1:2::/64",
		"[2001:db8:1:3::9]:7":      "2001:db8:1:3::/64",
		"[fe80::1%eth0]:7":         "fe80::/64",
		"@":                        "",
		"":                         "",
	} {
		if got := origin(from); got != want {
			t.Errorf("%q counts as %q, want %q", from, got, want)
		}
	}
}

func TestLongPasswordIsComparedInFull(t *testing.T) {
	l, password := newLogins(bcrypt.MinCost), strings.Repeat("x", maxPasswordBytes)
	hash, err := l.hashPassword(t.Context(), password)
	if err != nil {
		t.Fatal(err)
	}
	ada := &user{User: &queryv1.User{Name: "ada", PasswordHash: hash}}
	for tried, want := range map[string]bool{password: true, password + "y": false} {
		if got, err := l.try(t.Context(), newTable(&queryv1.Rights{}), "ada", ada, tried); got != want || err != nil {
			t.Errorf("a password of %d bytes: %v, %v", len(tried), got, err)
		}
	}
}
