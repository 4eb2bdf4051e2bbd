package rpc_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// The limit on claimed jobs applies to the sum of a transaction's operations, including nested ones.
func TestWorkOfATransactionIsBounded(t *testing.T) {
	claim := func(jobs int) string {
		return fmt.Sprintf(`{"claim_jobs":{"queue":"q","lease_id":"1","max":%d}}`, jobs)
	}
	s := newSite(t)
	for ops, accepted := range map[string]bool{
		claim(500) + "," + claim(500): true,
		claim(1000) + "," + claim(0):  false,
		`{"txn":{"success":[` + claim(1000) + `],"failure":[` + claim(1000) + `]}}`: true,
		claim(500) + `,{"txn":{"failure":[` + claim(501) + `]}}`:                    false,
	} {
		code, response := s.post("KVService/Txn", `{"failure":[`+ops+`]}`)
		if accepted && code != http.StatusOK || !accepted && !strings.Contains(response, "TOO_MANY_OPERATIONS") {
			t.Errorf("%.200s: %d %s", ops, code, response)
		}
	}
}
