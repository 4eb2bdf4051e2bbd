package rights

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// orders makes random transactions of the native API, with what they need in the table's
// words.
type orders struct {
	*rand.Rand
	needs []string
}

func (o *orders) key(rights ...string) string {
	name := []string{"a", "b/5", "b/a", "b/b", "b0", "c", "d"}[o.IntN(7)]
	for _, right := range rights {
		o.needs = append(o.needs, right+" "+name)
	}
	return name
}

// txn returns a transaction as JSON. Nested ones have no guards.
func (o *orders) txn(depth int, mine string) string {
	var parts []string
	list := func(field string, most int, make func() string) {
		var all []string
		for range o.IntN(most + 1) {
			all = append(all, make())
		}
		parts = append(parts, `"`+field+`":[`+strings.Join(all, ",")+`]`)
	}
	if depth == 2 && o.IntN(4) == 0 {
		parts = append(parts, fmt.Sprintf(`"guards":[{"mutex":{"name":%q,"token":"1"}}]`, o.key("read mutex")))
	}
	list("compares", 1, func() string {
		return fmt.Sprintf(`{"span":{"key":%q},"target":"COMPARE_TARGET_VERSION","operator":"COMPARE_OPERATOR_GREATER"}`, o.key("read key"))
	})
	op := func() string { return o.op(depth, mine) }
	list("success", 2, op)
	list("failure", 1, op)
	return "{" + strings.Join(parts, ",") + "}"
}

func (o *orders) op(depth int, mine string) string {
	switch n := o.IntN(9); {
	case n == 0:
		return fmt.Sprintf(`{"range":{"span":{"key":%q}}}`, o.key("read key"))
	case n == 1:
		o.needs = append(o.needs, "read key prefix")
		return `{"range":{"span":{"key":"b/","prefix":true}}}`
	case n == 2:
		return fmt.Sprintf(`{"put":{"key":%q,"value":{"text":"secret"}}}`, o.key("write key"))
	case n == 3:
		return fmt.Sprintf(`{"put":{"key":%q,"value":{"text":"secret"},"previous":true}}`, o.key("write key", "read key"))
	case n == 4:
		return fmt.Sprintf(`{"put":{"key":%q,"leaseId":%q}}`, o.key("write key"), mine)
	case n == 5:
		return fmt.Sprintf(`{"delete":{"span":{"key":%q}}}`, o.key("write key"))
	case n == 6:
		return fmt.Sprintf(`{"enqueue":{"queue":%q,"body":{"text":"secret"}}}`, o.key("write queue"))
	case n == 7 || depth == 0:
		return fmt.Sprintf(`{"claimJobs":{"queue":%q,"leaseId":%q,"claimFor":"3600s"}}`, o.key("write queue", "read queue"), mine)
	}
	return `{"txn":` + o.txn(depth-1, mine) + `}`
}

// Promise A1, for transactions that nobody thought of: each of some hundred is refused, and
// changes nothing, unless its user has the rights of all of its parts.
func TestRandomTransactions(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.populate()
	o := &orders{Rand: rand.New(rand.NewPCG(5, 6))}
	carriedOut, refused := 0, 0
	for range 30 {
		for _, who := range s.identities {
			if !who.user {
				continue
			}
			o.needs = nil
			body := o.txn(2, who.sessions["default"])
			want := judge(who, cmp.Or(strings.Join(o.needs, "; "), "insider"), "default", "")
			before := s.applied()
			a := s.connect(who.token, "conclave.v1.KVService/Txn", body)
			if got := a.code == string(denied); got != (want == denied) {
				t.Fatalf("%s: %s needs %q: %s %s, want %s", who.name, body, o.needs, a.code, a.body, want)
			}
			if want == allowed {
				carriedOut++
				continue
			}
			refused++
			if now := s.applied(); now != before {
				t.Errorf("%s: %s is refused, but was proposed", who.name, body)
			}
		}
	}
	t.Logf("%d allowed, %d refused", carriedOut, refused)
	if carriedOut < 80 || refused < 80 {
		t.Errorf("%d were allowed and %d refused: they show little", carriedOut, refused)
	}
}
