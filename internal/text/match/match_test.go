package match

import "testing"

func TestTextIgnoresCase(t *testing.T) {
	if text := New("ÜBer"); !text.In([]byte("\xffdrüber")) || !text.InAny("x", "Über") || text.InAny("uber") {
		t.Error("the match depends on case")
	}
	if !New("").In(nil) {
		t.Error("empty text does not match")
	}
}

func TestPreviewKeepsCharactersWhole(t *testing.T) {
	for limit, want := range []string{"", "a", "a", "a", "a", "a😀", "a😀b", "a😀b"} {
		if got := Preview([]byte("a😀b"), limit); string(got) != want {
			t.Errorf("limit %d: %q, want %q", limit, got, want)
		}
	}
	if got := Preview([]byte("\x80\x80\x80\x80\x80\x80\x80"), 6); len(got) != 3 {
		t.Errorf("binary data is cut to %d bytes", len(got))
	}
}
