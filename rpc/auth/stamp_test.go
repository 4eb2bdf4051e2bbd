package auth

import (
	"fmt"
	"testing"
	"time"

	"github.com/rs/zerolog"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// What users add to a put, in a cluster with 1,000 roles.
func BenchmarkStamp(b *testing.B) {
	all := &queryv1.Rights{Revision: 9, Enabled: true, TokenKey: []byte("key")}
	for i := range 1000 {
		name := fmt.Sprintf("r%03d", i)
		all.Roles = append(all.Roles, &queryv1.Role{Name: name, Permissions: []*logv1.Permission{
			{Thing: logv1.Thing_THING_KEY, Key: []byte(name + "/"), RangeEnd: []byte(name + "0"), Right: logv1.Right_RIGHT_READ_WRITE},
		}})
		all.Users = append(all.Users, &queryv1.User{Name: name, Id: uint64(i + 1), Roles: []string{name}})
	}
	g := NewGuard(inprocess.Alone(b), Config{Log: zerolog.Nop()})
	g.table.Store(newTable(all))
	text := token{user: 500, expires: time.Now().Add(time.Hour)}.sign(all.GetTokenKey())
	for name, each := range map[string]bool{"pipeline": false, "request": true} {
		b.Run(name, func(b *testing.B) {
			ctx := g.Caller(b.Context(), "Bearer "+text, nil, "10.0.0.1:5")
			cmd := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("r499/a"), Value: make([]byte, 256)}}}
			b.ReportAllocs()
			for b.Loop() {
				if each { // has a token of its own
					ctx = g.Caller(b.Context(), "Bearer "+text, nil, "10.0.0.1:5")
				}
				if _, refusal := g.stamp(ctx, cmd); refusal != nil {
					b.Fatal(refusal)
				}
			}
		})
	}
}
