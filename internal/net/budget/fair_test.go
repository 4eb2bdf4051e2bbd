package budget

import (
	"fmt"
	"testing"
)

// flood reserves requests of a namespace until one is rejected.
func flood(b *Budget, namespace string, bytes int) (claims []Claim) {
	for {
		c, ok := b.ReserveFor(bytes, func() string { return namespace })
		if !ok {
			return claims
		}
		claims = append(claims, c)
	}
}

func TestFullBudgetAdmitsQuietNamespaces(t *testing.T) {
	for _, c := range []struct{ bytes, fit int }{{100, 1000}, {1000, 100}} {
		b := &Budget{most: 100_000}
		claims := flood(b, "loud", c.bytes)
		if len(claims) != c.fit {
			t.Errorf("a single namespace got %d requests of %d bytes, want %d", len(claims), c.bytes, c.fit)
		}
		claims = append(claims, flood(b, "louder", c.bytes)...)
		quiet, fits := b.ReserveFor(c.bytes, named("quiet"))
		if quiet.Release(); !fits || len(flood(b, "loud", c.bytes)) > 0 {
			t.Errorf("requests of %d bytes: the quiet namespace must fit, and the loud one must not", c.bytes)
		}
		for i := range 100 {
			claims = append(claims, flood(b, fmt.Sprint(i), c.bytes)...)
		}
		if len(claims) > c.fit*5/4 {
			t.Errorf("%d requests of %d bytes exceed the reserve", len(claims), c.bytes)
		}
		for _, claim := range claims {
			claim.Release()
		}
		if bytes := b.used.Load(); bytes != 0 || len(b.shares.of) != 0 {
			t.Errorf("%d bytes and %v remain", bytes, b.shares.of)
		}
	}
}

func TestNamespace(t *testing.T) {
	for field, want := range map[string]string{"": "default", "default@1": "default", "blue": "blue", "blue@7": "blue"} {
		if got := Namespace(field); got != want {
			t.Errorf("%q: %q, want %q", field, got, want)
		}
	}
}
