package translate

import (
	"slices"
	"unicode/utf8"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Things are the kinds of things that permissions are for, as clients write them.
var Things = map[string]logv1.Thing{
	"":          logv1.Thing_THING_UNSPECIFIED,
	"key":       logv1.Thing_THING_KEY,
	"mutex":     logv1.Thing_THING_MUTEX,
	"election":  logv1.Thing_THING_ELECTION,
	"queue":     logv1.Thing_THING_QUEUE,
	"service":   logv1.Thing_THING_SERVICE,
	"lease":     logv1.Thing_THING_LEASE,
	"cluster":   logv1.Thing_THING_CLUSTER,
	"rate":      logv1.Thing_THING_RATE,
	"counter":   logv1.Thing_THING_COUNTER,
	"barrier":   logv1.Thing_THING_BARRIER,
	"partition": logv1.Thing_THING_PARTITION,
	"backup":    logv1.Thing_THING_BACKUP,
}

// DeletedNamespace stands in a permission for any namespace that was deleted.
const DeletedNamespace = "(deleted)"

// Rights are the rights, as clients write them.
var Rights = map[string]logv1.Right{
	"read":  logv1.Right_RIGHT_READ,
	"write": logv1.Right_RIGHT_WRITE,
	"admin": logv1.Right_RIGHT_ADMIN,
}

// rightNames has the order in which rights are shown.
var rightNames = []string{"read", "write", "admin"}

// LogPermission translates a permission but for its namespace.
func LogPermission(p *conclavev1.Permission) *logv1.Permission {
	out := &logv1.Permission{Thing: Things[p.GetThing()], RangeEnd: []byte{0}}
	switch names := p.GetNames().(type) {
	case *conclavev1.Permission_Name:
		out.Key, out.RangeEnd = []byte(names.Name), nil
	case *conclavev1.Permission_Prefix:
		out.Key, out.RangeEnd = []byte(names.Prefix), entry.PrefixEnd([]byte(names.Prefix))
	case *conclavev1.Permission_Range:
		out.Key = names.Range.GetFrom()
		switch to := names.Range.GetTo(); {
		case len(out.GetKey()) > 0 && string(to) == string(out.GetKey())+"\x00":
			out.RangeEnd = nil // one name
		case len(to) > 0:
			out.RangeEnd = to
		}
	}
	for _, right := range p.GetRights() {
		out.Right |= Rights[right]
	}
	if out.GetRight()&logv1.Right_RIGHT_ADMIN != 0 {
		out.Right = logv1.Right_RIGHT_ADMIN
	}
	return out
}

// Permission translates a permission for clients. namespaces has the names by ID.
func Permission(p *logv1.Permission, namespaces map[uint32]string) *conclavev1.Permission {
	out := &conclavev1.Permission{Namespace: namespaces[p.GetNamespaceId()]}
	if p.GetNamespaceId() != 0 && out.GetNamespace() == "" {
		out.Namespace = DeletedNamespace
	}
	for name, thing := range Things {
		if thing == p.GetThing() {
			out.Thing = name
		}
	}
	// etcd's clients can name any bytes, which only a range can show.
	key, end, text := p.GetKey(), p.GetRangeEnd(), utf8.Valid(p.GetKey())
	switch {
	case len(end) == 0 && text:
		out.Names = &conclavev1.Permission_Name{Name: string(key)}
	case len(end) == 0:
		out.Names = &conclavev1.Permission_Range{Range: &conclavev1.NameRange{From: key, To: append(slices.Clone(key), 0)}}
	case len(key) == 0 && string(end) == "\x00":
	case string(entry.PrefixEnd(key)) == string(end) && string(end) != "\x00" && text:
		out.Names = &conclavev1.Permission_Prefix{Prefix: string(key)}
	case string(end) == "\x00":
		out.Names = &conclavev1.Permission_Range{Range: &conclavev1.NameRange{From: key}}
	default:
		out.Names = &conclavev1.Permission_Range{Range: &conclavev1.NameRange{From: key, To: end}}
	}
	for _, name := range rightNames {
		if p.GetRight()&Rights[name] != 0 {
			out.Rights = append(out.Rights, name)
		}
	}
	return out
}

// User translates a user for clients.
func User(u *queryv1.User) *conclavev1.User {
	return &conclavev1.User{Name: u.GetName(), Roles: u.GetRoles(), HasPassword: len(u.GetPasswordHash()) > 0}
}
