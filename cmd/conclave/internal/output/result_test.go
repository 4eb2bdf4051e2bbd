package output

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestFormats(t *testing.T) {
	x := Result{
		Data:   map[string]any{"name": Text("a<b"), "value": Text("\xff"), "ttl": Duration(90 * time.Second)},
		Header: []string{"NAME", "VALUE"},
		Rows:   [][]string{{"ärger", "1"}, {"line\nbreak", ""}},
	}
	for _, c := range []struct{ format, want string }{
		{JSON, `{"name":"a<b","ttl":"1m30s","value":{"base64":"/w=="}}` + "\n"},
		{Simple, "NAME        VALUE\närger       1\nline·break  -\n"},
		{Table, `+------------+-------+
| NAME       | VALUE |
+------------+-------+
| ärger      | 1     |
| line·break |       |
+------------+-------+
`},
	} {
		t.Run(c.format, func(t *testing.T) {
			var out strings.Builder
			if err := x.Print(&out, c.format); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.want, out.String()); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestEmptyListPrintsNothing(t *testing.T) {
	var out strings.Builder
	if err := (Result{Header: []string{"NAME"}}).Print(&out, Simple); err != nil {
		t.Fatal(err)
	}
	if out.String() != "" {
		t.Errorf("got %q; want nothing, so that scripts can test for it", out.String())
	}
}
