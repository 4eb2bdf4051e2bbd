package rights

import (
	"encoding/base64"
	"testing"

	"golang.org/x/crypto/bcrypt"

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
