package rights

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
)

// identity is who makes a call.
type identity struct {
	name string
	// user is set if the call comes from a user that exists.
	user   bool
	grants []grant
	token  string
	// by is the site as the identity's certificate reaches it; nil if it has none.
	by *site
	// sessions are the identity's own, by namespace. Who is no user has those of somebody
	// else.
	sessions map[string]string
}

// namespaces are where things are: "default", and another one.
var namespaces = []string{"default", "other"}

// single returns grants for one name and every kind of thing that has names.
func single(namespace, from, to string, rights ...string) (all []grant) {
	for _, thing := range []string{"key", "mutex", "election", "queue", "service"} {
		for _, right := range rights {
			all = append(all, grant{namespace, thing, from, to, right})
		}
	}
	return all
}

// users are the users with their rights.
var users = map[string][]grant{
	"without a role":      nil,
	"reads one name":      single("default", "b/a", "", "read"),
	"writes one name":     single("default", "b/a", "", "write"),
	"has one name":        single("default", "b/a", "", "read", "write"),
	"administers a name":  single("default", "b/a", "", "admin"),
	"has a prefix":        single("default", "b/", "b0", "read", "write"),
	"has all before":      single("default", "", "b/a", "read", "write"),
	"has all from there":  single("default", "b/a", endless, "read", "write"),
	"has it in two parts": append(single("default", "b/", "b/a", "read", "write"), single("default", "b/a", "b0", "read", "write")...),
	"administers keys":    {{"", "key", "", endless, "admin"}},
	"has all but keys":    single("", "", endless, "admin")[1:],
	"has all elsewhere":   {{"other", "", "", endless, "admin"}},
	"reads everything":    {{"", "", "", endless, "read"}},
	"writes everything":   {{"", "", "", endless, "write"}},
	"keeps sessions":      {{"", "lease", "", endless, "admin"}},
	"sees sessions":       {{"", "lease", "", endless, "read"}},
	"runs the cluster":    {{"", "cluster", "", endless, "admin"}},
	"root":                {{"", "", "", endless, "admin"}},
	"stranger":            nil,
}

// permission returns the permission that a grant is made of.
func (g grant) permission() map[string]any {
	p := map[string]any{"namespace": g.namespace, "thing": g.thing, "rights": []string{g.right}}
	encode := func(name string) string { return base64.StdEncoding.EncodeToString([]byte(name)) }
	switch {
	case g.from == "" && g.to == endless:
	case g.to == "":
		p["name"] = g.from
	case g.to == endless:
		p["range"] = map[string]string{"from": encode(g.from)}
	default:
		p["range"] = map[string]string{"from": encode(g.from), "to": encode(g.to)}
	}
	return p
}

// merged returns the permissions of grants. A role has one for the same names, with all
// rights to them.
func merged(grants []grant) (all []map[string]any) {
	at := map[grant]int{}
	for _, g := range grants {
		names := g
		names.right = ""
		if i, found := at[names]; found {
			all[i]["rights"] = append(all[i]["rights"].([]string), g.right)
			continue
		}
		at[names] = len(all)
		all = append(all, g.permission())
	}
	return all
}

// populate adds the users, enables them, and logs everybody in. If some are named, it leaves
// out the others, except for root and the stranger.
func (s *site) populate(only ...string) {
	users := maps.Clone(users)
	maps.DeleteFunc(users, func(name string, _ []grant) bool {
		return len(only) > 0 && name != "root" && name != "stranger" && !slices.Contains(only, name)
	})
	s.must("NamespaceService/CreateNamespace", `{"name":"other"}`)
	s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	for name, grants := range users {
		if name == "root" {
			continue
		}
		s.must("AuthService/AddRole", s.json(map[string]any{"name": name}))
		for _, p := range merged(grants) {
			s.must("AuthService/GrantPermission", s.json(map[string]any{"role": name, "permission": p}))
		}
		s.must("AuthService/AddUser", s.json(map[string]any{"name": name, "password": "secret", "roles": []string{name}}))
	}
	for _, name := range []string{"deleted", "changed"} {
		s.must("AuthService/AddUser", s.json(map[string]any{"name": name, "password": "secret", "roles": []string{"root"}}))
	}
	s.must("AuthService/EnableAuth", `{}`)
	s.root = s.login("root")
	for name, grants := range users {
		token := s.root
		if name != "root" {
			token = s.login(name)
		}
		s.add(&identity{name: name, user: true, grants: grants, token: token})
	}
	s.add(&identity{name: "nobody"})
	s.add(&identity{name: "with a forged token", token: "AQEA.AAAA"})
	s.add(&identity{name: "deleted", token: s.login("deleted")})
	s.add(&identity{name: "changed", token: s.login("changed")})
	s.must("AuthService/DeleteUser", `{"name":"deleted"}`)
	s.must("AuthService/ChangePassword", `{"name":"changed","password":"another"}`)
	slices.SortFunc(s.identities, func(a, b *identity) int { return compareNames(a.name, b.name) })
	s.stranger = s.identities[slices.IndexFunc(s.identities, func(i *identity) bool { return i.name == "stranger" })]
	for _, who := range s.identities {
		who.sessions = map[string]string{}
		for _, ns := range namespaces {
			if who.user {
				who.sessions[ns] = s.session(who, ns)
			}
		}
	}
	for _, who := range s.identities {
		if !who.user {
			who.sessions = s.stranger.sessions
		}
	}
	for _, ns := range namespaces { // a session with nothing but keys is open to who may write these
		s.must("MutexService/AcquireMutex", `{"namespace":"`+ns+`","name":"always held","leaseId":"`+s.stranger.sessions[ns]+`"}`)
	}
}

func (s *site) add(who *identity) { s.identities = append(s.identities, who) }

func (s *site) login(name string) string {
	s.t.Helper()
	return s.must("AuthService/Login", s.json(map[string]any{"name": name, "password": "secret"})).text("token")
}

// session opens a session of an identity. One without a permission in the namespace gets one for that
// moment.
func (s *site) session(who *identity, namespace string) string {
	s.t.Helper()
	if who.user && judge(who, "insider", namespace, "") != allowed {
		role := s.json(map[string]any{"user": who.name, "role": "root"})
		s.must("AuthService/GrantRole", role)
		defer s.must("AuthService/RevokeRole", role)
	}
	a := cmp.Or(who.by, s).connect(who.token, "conclave.v1.LeaseService/GrantLease", `{"namespace":"`+namespace+`","ttl":"86400s","card":{"identity":"secret"}}`)
	if a.code != "" {
		s.t.Fatalf("%s cannot open a session: %s", who.name, a.body)
	}
	return a.text("leaseId")
}

func (s *site) json(value any) string {
	s.t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}
