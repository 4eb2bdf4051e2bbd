package rpc_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// The work of a transaction is the sum of its operations, including nested ones.
func TestWorkOfATransactionIsBounded(t *testing.T) {
	claim := func(jobs int) string {
		return fmt.Sprintf(`{"claim_jobs":{"queue":"q","lease_id":"1","max":%d}}`, jobs)
	}
	ranges := func(n int, extent string) string {
		ops := make([]string, n)
		for i := range ops {
			ops[i] = fmt.Sprintf(`{"range":{"span":{"key":"%03d","%s":true}}}`, i, extent)
		}
		return strings.Join(ops, ",")
	}
	const compare = `{"span":{"key":"0","prefix":true},"target":"COMPARE_TARGET_VERSION","operator":"COMPARE_OPERATOR_EQUAL"}`
	s := newSite(t)
	for ops, accepted := range map[string]bool{
		claim(500) + "," + claim(500): true,
		claim(1000) + "," + claim(0):  false,
		`{"txn":{"success":[` + claim(1000) + `],"failure":[` + claim(1000) + `]}}`: true,
		claim(500) + `,{"txn":{"failure":[` + claim(501) + `]}}`:                    false,
		ranges(128, "prefix"):  true,
		ranges(16, "from_key"): true,
		ranges(16, "from_key") + `,{"txn":{"compares":[` + compare + `]}}`: false,
	} {
		code, response := s.post("KVService/Txn", `{"failure":[`+ops+`]}`)
		if accepted && code != http.StatusOK || !accepted && !strings.Contains(response, "TOO_MANY_OPERATIONS") {
			t.Errorf("%.200s: %d %s", ops, code, response)
		}
	}
}
