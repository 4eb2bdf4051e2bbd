package rights

import (
	"fmt"
	"slices"
	"strings"
)

// grant is a permission: a right to the things of a kind with names in [from, to).
type grant struct {
	namespace string // "": all
	thing     string // "": everything
	from, to  string // to is "" for one name, and endless for no upper bound
	right     string // read, write or admin
}

const endless = "\x00"

// covers reports whether a grant is for one name.
func (g grant) covers(name string) bool {
	switch g.to {
	case "":
		return name == g.from
	case endless:
		return name >= g.from
	}
	return name >= g.from && name < g.to
}

// witnesses are names in each part that the bounds of all grants and needs here divide the
// names into. Who may do something with all of them in a range may do it with the range.
var witnesses = []string{"", "a", "b", "b/", "b/5", "b/a", "b/a\x00", "b/a/", "b/b", "b0", "b0\x00", "b0/", "c", "d", "\xff"}

// need is what a call needs.
type need struct {
	right, thing string
	from, to     string
}

// may reports whether grants have what a need is for, in a namespace.
func may(grants []grant, namespace string, n need) bool {
	asked := grant{from: n.from, to: n.to}
	for _, name := range append([]string{n.from}, witnesses...) {
		if !asked.covers(name) {
			continue
		}
		found := false
		for _, g := range grants {
			found = found || g.covers(name) &&
				(g.namespace == "" || g.namespace == namespace) &&
				(g.thing == "" || g.thing == n.thing) &&
				(g.right == n.right || g.right == "admin")
		}
		if !found {
			return false
		}
	}
	return true
}

// parse reads the needs of a row of the table, such as "write key; read mutex". They are for
// the name that the call is made for, unless a range follows: "all", "on" for the name and all
// after it, "prefix" for those that begin with "b/", "line" for those that begin with the name and a
// slash, or one other name.
func parse(text, name string) []need {
	var needs []need
	for one := range strings.SplitSeq(text, "; ") {
		words := strings.Fields(one)
		n := need{right: words[0], thing: words[1], from: name}
		switch {
		case n.thing == "cluster", n.thing == "lease", len(words) == 3 && words[2] == "all":
			n.from, n.to = "", endless
		case len(words) == 3 && words[2] == "prefix":
			n.from, n.to = "b/", "b0"
		case len(words) == 3 && words[2] == "line":
			n.from, n.to = name+"/", name+"0"
		case len(words) == 3 && words[2] == "on":
			n.to = endless
		case len(words) == 3:
			n.from = words[2]
		}
		needs = append(needs, n)
	}
	return needs
}

// verdict is what has to happen to a call.
type verdict string

const (
	allowed         verdict = "allowed"
	denied          verdict = "permission_denied"
	unauthenticated verdict = "unauthenticated"
)

// judge returns the verdict on a call of an identity. The needs are those of parse, "open"
// for what everybody may do, "user" for what every user may, "insider" for any permission on a
// resource in the namespace, or "anything in" a namespace for
// any right there.
func judge(who *identity, needs, namespace, name string) verdict {
	switch {
	case needs == "open":
		return allowed
	case !who.user:
		return unauthenticated
	case needs == "user":
		return allowed
	case needs == "insider":
		if slices.ContainsFunc(who.grants, func(g grant) bool { return (g.namespace == "" || g.namespace == namespace) && g.thing != "cluster" }) {
			return allowed
		}
		return denied
	case strings.HasPrefix(needs, "anything in "):
		in := strings.TrimPrefix(needs, "anything in ")
		if slices.ContainsFunc(who.grants, func(g grant) bool { return g.namespace == "" || g.namespace == in }) {
			return allowed
		}
		return denied
	}
	for _, n := range parse(needs, name) {
		in := namespace
		if n.thing == "cluster" {
			in = "-" // in none: only a grant for all namespaces is for it
		}
		if !may(who.grants, in, n) {
			return denied
		}
	}
	return allowed
}

func (g grant) String() string {
	return fmt.Sprintf("%s %s [%q, %q) in %q", g.right, g.thing, g.from, g.to, g.namespace)
}
