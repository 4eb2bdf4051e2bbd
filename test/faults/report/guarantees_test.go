package report

import (
	"os"

	"regexp"
	"strings"
	"testing"
)

func TestEveryGuaranteeIsCheckedOrListed(t *testing.T) {
	text, err := os.ReadFile("../../../docs/promises.md")
	if err != nil {
		t.Fatal(err)
	}
	named := checksByGuarantee()
	for _, u := range unchecked {
		for id := range strings.FieldsSeq(u.ids) {
			if named[id] != nil {
				t.Errorf("%s is listed as unchecked, but %v check it", id, named[id])
			}
			named[id] = []string{"the list of unchecked guarantees"}
		}
	}
	definition := regexp.MustCompile(`(?m)^- \*\*([A-Z]\d+)\*\* `)
	for _, m := range definition.FindAllStringSubmatch(string(text), -1) {
		if named[m[1]] == nil {
			t.Errorf("nothing checks %s: add a checker or a scenario, or give the reason in unchecked", m[1])
		}
		delete(named, m[1])
	}
	for id, by := range named {
		t.Errorf("%v name %s, which no page defines", by, id)
	}
}
