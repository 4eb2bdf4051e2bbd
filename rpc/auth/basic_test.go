package auth

import (
	"encoding/base64"
	"testing"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/bcrypt"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/oidc"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A node that has not yet heard of a user asks again with a current table. A revocation is final.
func TestBasicAuthWithOutdatedTable(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	header := "Basic " + base64.StdEncoding.EncodeToString([]byte("ada:secret"))
	ctx := NewGuard(nil, Config{BcryptCost: bcrypt.MinCost}).Caller(t.Context(), header, nil, "127.0.0.1:1")
	for i, step := range []struct {
		users    []*queryv1.User
		accepted bool
	}{
		{nil, false},
		{[]*queryv1.User{{Name: "ada", Id: 1, Credentials: 1, PasswordHash: hash}}, true},
		{[]*queryv1.User{{Name: "ada", Id: 1, Credentials: 2, PasswordHash: hash}}, false},
	} {
		_, refusal := newTable(&queryv1.Rights{Enabled: true, Users: step.users}).who(ctx)
		if (refusal == nil) != step.accepted || refusal != nil && refusal.GetDetail() != "wrong user name or password" {
			t.Errorf("step %d: %v", i, refusal)
		}
	}
}

func TestUserNamedLikeAnIssuerHasNoPassword(t *testing.T) {
	issuers, err := oidc.New([]config.Issuer{{Name: "k8s", Audience: "a", URL: "https://issuer.test"}}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	users := newTable(&queryv1.Rights{Enabled: true, Users: []*queryv1.User{{Name: "k8s", Id: 1}, {Name: "ada", Id: 2}}})
	if g := NewGuard(nil, Config{BcryptCost: bcrypt.MinCost, Issuers: issuers}); g.passwordUser(users, "k8s") != nil || g.passwordUser(users, "ada") == nil {
		t.Error("exactly the user k8s must be unable to log in")
	}
}
