package rpc_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestRevertLeasedKeys(t *testing.T) {
	s := newSite(t)
	grant := func() (id int64) {
		if _, err := fmt.Sscan(fmt.Sprint(s.ok("LeaseService/GrantLease", `{"ttl":"60s"}`)["leaseId"]), &id); err != nil {
			t.Fatal(err)
		}
		return id
	}
	put := func(key string, lease int64) any {
		return s.ok("KVService/Put", fmt.Sprintf(`{"key":%q,"value":{"text":"v"},"lease_id":"%d"}`, key, lease))["revision"]
	}
	live, ended := grant(), grant()
	put("a", live)
	put("b", ended)
	good := put(fmt.Sprintf("c/%x", live), live)
	s.ok("KVService/Delete", `{"span":{"prefix":true}}`)
	s.ok("LeaseService/RevokeLease", fmt.Sprintf(`{"lease_id":"%d"}`, ended))
	put(fmt.Sprintf("d/%x", live), live)
	put("e", live)
	for i, want := range []string{"LEASED EXPIRED LOCK LOCK LEASED ", "RESTORED EXPIRED LOCK LOCK DELETED "} {
		got, request := "", fmt.Sprintf(`{"to_revision":%q,"overwrite":true,"delete_new":true,"leased":%t}`, good, i == 1)
		for _, key := range s.ok("UndoService/RevertKeys", request)["keys"].([]any) {
			got += strings.TrimPrefix(key.(map[string]any)["outcome"].(string), "OUTCOME_") + " "
		}
		if got != want {
			t.Errorf("%s: %s, want %s", request, got, want)
		}
	}
	if kv := s.ok("KVService/Get", `{"key":"a"}`)["kv"].(map[string]any); kv["leaseId"] != fmt.Sprint(live) {
		t.Errorf("the key lost its lease: %v", kv)
	}
	for _, invalid := range []string{`{}`, `{"to_revision":-1}`, `{"to_revision":3,"until_revision":2}`, `{"to_time":"1970-01-01T00:00:00Z"}`} {
		s.refused("UndoService/RevertKeys", invalid, "invalid_argument", "INVALID_ARGUMENT")
	}
}
