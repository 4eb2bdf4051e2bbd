package node_test

import (
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// Promise A2: what one node has changed counts on the others with the next call, whether it was
// given or taken away.
func TestRightsOnAllNodes(t *testing.T) {
	testtier.Slow(t)
	var nodes []*guarded
	members := startThree(t)
	for _, n := range members {
		nodes = append(nodes, &guarded{t: t, url: n.URLs()[0]})
	}
	first := nodes[0]
	first.expect("", "AuthService/AddUser", `{"name":"root","password":"r"}`, "{}")
	first.expect("", "AuthService/AddUser", `{"name":"worker","password":"w"}`, "{}")
	first.expect("", "AuthService/EnableAuth", `{}`, "{}")
	for _, n := range nodes {
		n.expect("", "KVService/Get", `{"key":"a","serializable":true}`, "unauthenticated: ")
		n.expect("", "KVService/Put", `{"key":"a"}`, "unauthenticated: ")
	}
	root, worker := nodes[1].login("root", "r"), nodes[2].login("worker", "w")
	const permission = `{"thing":"key","prefix":"jobs/","rights":["read","write"]}`
	first.expect(root, "AuthService/GrantRole", `{"user":"worker","role":"jobs"}`, "not_found: ")
	first.expect(root, "AuthService/AddRole", `{"name":"jobs"}`, "{}")
	first.expect(root, "AuthService/GrantRole", `{"user":"worker","role":"jobs"}`, "{}")
	for round := range 10 {
		by, at := nodes[round%3], nodes[(round+1)%3]
		by.expect(root, "AuthService/GrantPermission", `{"role":"jobs","permission":`+permission+`}`, "{}")
		at.expect(worker, "KVService/Put", `{"key":"jobs/1","value":{"text":"x"}}`, "revision")
		at.expect(worker, "KVService/Get", `{"key":"jobs/1"}`, "revision")
		by.expect(root, "AuthService/RevokePermission", `{"role":"jobs","permission":`+permission+`}`, "{}")
		at.expect(worker, "KVService/Put", `{"key":"jobs/1","value":{"text":"x"}}`, "permission_denied: ")
		at.expect(worker, "KVService/Get", `{"key":"jobs/1"}`, "permission_denied: ")
	}
	nodes[2].expect(root, "AuthService/DisableAuth", `{}`, "{}")
	for _, n := range nodes {
		n.expect("", "KVService/Get", `{"key":"a"}`, "revision")
	}

	first.expect("", "AuthService/EnableAuth", `{}`, "{}")
	root = first.login("root", "r")
	for i, n := range members {
		nodes[i].expect(root, "KVService/Get", `{"key":"a"}`, "revision")
		in, err := n.Cluster().Namespace(t.Context(), "")
		if err != nil || n.Cluster().Floor(in.Shard) == 0 {
			t.Errorf("node %d takes commands without rights after users were enabled again (%v)", i, err)
		}
	}
}
