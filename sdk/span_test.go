package conclave

import (
	"strings"
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

func TestSpanAfterKeysThatNoRequestCanName(t *testing.T) {
	longest := strings.Repeat("k", maxKeyBytes)
	for _, test := range []struct {
		page     []string
		start    string
		repeated int
	}{
		{[]string{"k1", "k2"}, "k2\x00", 0},
		{[]string{"k1", longest}, longest, 1},
		{[]string{longest, longest + "1", longest + "2"}, longest, 3},
		{[]string{"k1", "k2", "k\xfe", "k\xff"}, "k2\x00", 2},
		{[]string{"k\xff"}, "k", 1},
	} {
		page := each(test.page, func(key string) KV { return KV{Key: key} })
		rest, repeated := spanAfter(&conclavev1.Span{Key: "k", Extent: &conclavev1.Span_FromKey{FromKey: true}}, page)
		if rest.GetKey() != test.start || !rest.GetFromKey() || repeated != test.repeated {
			t.Errorf("%.8q: the rest begins at %.8q and repeats %d keys", test.page, rest.GetKey(), repeated)
		}
	}
}
