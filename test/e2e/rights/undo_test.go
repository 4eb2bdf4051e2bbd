package rights

import (
	"regexp"
	"strings"
	"testing"
)

// Each API's range delete is audited with a revision from which a narrow role can revert it.
func TestRangeDeletesAreAuditedAndReverted(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	owner := s.user("owner", `{"thing":"key","rights":["read","write"],"prefix":"/d/"}`)
	reader := s.user("reader", `{"thing":"key","rights":["read"]}`)
	s.must("KVService/Put", `{"key":"/d/a","value":{"text":"secret"}}`)
	s.grpc(s.root, "etcdserverpb.KV/Put", `{"key":"L2Qv/w=="}`) // "/d/\xff"
	const native, etcd = `{"span":{"key":"/d/","prefix":true}}`, `{"key":"L2Qv","rangeEnd":"L2Qw"}`
	const never = `"compares":[{"span":{"key":"x"},"target":"COMPARE_TARGET_VERSION","operator":"COMPARE_OPERATOR_EQUAL","number":9}]`
	record := regexp.MustCompile(`"result":"done","namespace":"default","deleted":2,"previous_revision":(\d+),.*"user":"root","what":"delete prefix \\"/d/\\""`)
	for i, remove := range []func(){
		func() { s.must("KVService/Delete", native) },
		func() { s.pipeline(s.root, "conclave.v1.KVService/Delete", native) },
		func() { s.must("KVService/Txn", `{`+never+`,"failure":[{"txn":{"success":[{"delete":`+native+`}]}}]}`) },
		func() { s.grpc(s.root, "etcdserverpb.KV/DeleteRange", etcd) },
		func() { s.gateway(s.root, "etcdserverpb.KV/Txn", `{"success":[{"requestDeleteRange":`+etcd+`}]}`) },
		func() { s.v2(s.root, "DELETE", "/v2/keys/d?recursive=true", "") },
	} {
		remove()
		found := record.FindAllStringSubmatch(s.audit(), -1)
		if len(found) != i+1 {
			t.Fatalf("delete %d:\n%s", i, s.audit())
		}
		to := `"toRevision":` + found[i][1] + `}`
		s.expect(owner, "UndoService/RevertKeys", `{"prefix":"/","dryRun":true,`+to, "permission_denied")
		s.expect(reader, "UndoService/RevertKeys", `{"prefix":"/d/",`+to, "permission_denied")
		s.expect(owner, "UndoService/RevertKeys", `{"prefix":"/d/",`+to, "L2Qv/w==")
		s.expect(owner, "KVService/Get", `{"key":"/d/a"}`, "secret")
	}
	before := s.audit()
	s.must("KVService/Txn", `{`+never+`,"success":[{"delete":`+native+`}]}`)
	s.must("KVService/Delete", `{"span":{"key":"/d/a"}}`)
	s.must("KVService/Delete", `{"span":{"key":"empty/","prefix":true}}`)
	if log := s.audit(); log != before || strings.Contains(log, "secret") || !strings.Contains(log, `"user":"owner","what":"revert prefix \"/d/\"`) {
		t.Errorf("the audit log is\n%s", log)
	}
}
