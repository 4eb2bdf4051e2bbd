package auth

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// A node that reads what changed knows the same as one that reads everything.
func TestLoadByChange(t *testing.T) {
	testtier.Slow(t)
	c := inprocess.Alone(t)
	following := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	random := rand.New(rand.NewPCG(3, 4))
	name := func() string { return string(rune('a' + random.IntN(4))) }
	permission := func() *logv1.Permission {
		return &logv1.Permission{Thing: logv1.Thing_THING_KEY, Key: []byte(name()), Right: logv1.Right(1 + random.IntN(3))}
	}
	changed, byChange := 0, 0
	for range 400 {
		cmd := &logv1.Command{}
		switch random.IntN(12) {
		case 0, 1:
			cmd.Body = &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: name()}}
		case 2:
			cmd.Body = &logv1.Command_DeleteUser{DeleteUser: &logv1.DeleteUser{Name: name()}}
		case 3:
			cmd.Body = &logv1.Command_ChangePassword{ChangePassword: &logv1.ChangePassword{Name: name(), PasswordHash: []byte(name())}}
		case 4, 5:
			cmd.Body = &logv1.Command_GrantRole{GrantRole: &logv1.GrantRole{User: name(), Role: name()}}
		case 6:
			cmd.Body = &logv1.Command_RevokeRole{RevokeRole: &logv1.RevokeRole{User: name(), Role: name()}}
		case 7:
			cmd.Body = &logv1.Command_DeleteRole{DeleteRole: &logv1.DeleteRole{Name: name()}}
		case 8, 9:
			cmd.Body = &logv1.Command_GrantPermission{GrantPermission: &logv1.GrantPermission{Role: name(), Permission: permission(), Create: true}}
		case 10:
			cmd.Body = &logv1.Command_RevokePermission{RevokePermission: &logv1.RevokePermission{Role: name(), Permission: permission()}}
		case 11:
			cmd.Body = &logv1.Command_DisableAuth{DisableAuth: &logv1.DisableAuth{}}
			if random.IntN(2) == 0 {
				cmd.Body = &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: []byte(name()), GrantRoot: true}}
			}
		}
		if err := c.Tables().ChangeRights(t.Context(), cmd); err != nil {
			continue // there is no such user or role
		}
		changed++
		if random.IntN(3) == 0 {
			continue // several changes at once
		}
		before := following.table.Load()
		got, err := following.latest(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if news, err := c.Tables().Rights(t.Context(), api.ReadOptions{}, &queryv1.GetRights{Known: before.GetRevision(), KnownEnabled: before.GetEnabled()}); err == nil && news.GetChanges() {
			byChange++
		}
		want, err := NewGuard(c, Config{Log: zerolog.Nop()}).latest(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got, want := got.text(), want.text(); got != want {
			t.Fatalf("after %v:\n%s\nwant\n%s", cmd, got, want)
		}
	}
	if changed < 100 || byChange < 50 {
		t.Errorf("%d changes, of which %d were read alone: that shows little", changed, byChange)
	}
}

// text returns everything that a table has.
func (t *table) text() string {
	text := fmt.Sprintln(t.Rights, t.ids.Len(), t.roles.Values())
	t.users.Scan(func(name string, u *user) bool {
		text += fmt.Sprintln(name, u.User, u.permissions, u.root, u.administers, t.numbered(u.GetId()) == u)
		return true
	})
	return text
}

// What it costs to add a user beside others, until a node has heard of it.
func BenchmarkAddUser(b *testing.B) {
	for _, others := range []int{0, 4000} {
		b.Run(fmt.Sprint("beside ", others), func(b *testing.B) {
			c := inprocess.Alone(b)
			g := NewGuard(c, Config{Log: zerolog.Nop()})
			enable(b, c)
			added := 0
			add := func() {
				added++
				cmd := &logv1.Command{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: fmt.Sprint("user", added), PasswordHash: make([]byte, 60)}}}
				if err := c.Tables().ChangeRights(b.Context(), cmd); err != nil {
					b.Fatal(err)
				}
			}
			for range others {
				add()
			}
			b.ReportAllocs()
			for b.Loop() {
				add()
				if _, err := g.latest(b.Context()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
