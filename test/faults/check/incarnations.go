package check

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/test/faults/history"
)

// checkIncarnations proves that the tokens of a recreated namespace are above all earlier ones under its
// name (R2). That relies on the wall clock, so it ignores grants after a node's clock has jumped.
func checkIncarnations(b *book, t *tally) {
	type issued struct {
		name       string
		id, record int
		token      int64
	}
	var all []issued
	for i := range b.records {
		r := &b.records[i]
		if r.Kind != history.GrantHeld || b.skewed > 0 && r.Call > b.skewed {
			continue
		}
		name, number, _ := strings.Cut(r.Namespace, "@")
		if id, err := strconv.Atoi(number); err == nil {
			all = append(all, issued{name, id, i, r.Grant.Token})
		}
	}
	slices.SortFunc(all, func(x, y issued) int {
		return cmp.Or(cmp.Compare(x.name, y.name), cmp.Compare(x.id, y.id), cmp.Compare(x.token, y.token))
	})
	for i := 1; i < len(all); i++ {
		before, next := all[i-1], all[i]
		if t.checked(next.record); next.name == before.name && next.id != before.id && next.token <= before.token {
			t.violation([]int{next.record, before.record}, "the recreated namespace %s issued the token %d after %d", next.name, next.token, before.token)
		}
	}
}
