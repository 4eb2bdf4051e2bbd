package diskspace

import "testing"

// A large history is reported once, again when it is much larger, and again after it was
// compacted.
func TestHistoryIsReportedSeldom(t *testing.T) {
	var w historyWatch
	for i, c := range []struct {
		history int64
		large   bool
		want    bool
	}{
		{10, false, false},
		{100, true, true},
		{100, true, false},
		{399, true, false},
		{400, true, true},
		{300, false, false}, // more keys
		{400, true, false},
		{50, false, false}, // compacted
		{100, true, true},
	} {
		if got := w.look(KeyHistory{History: c.history, Large: c.large}); got != c.want {
			t.Errorf("look %d, at %d: reported is %v", i, c.history, got)
		}
		if w.last.Load().History != c.history {
			t.Errorf("look %d is not kept", i)
		}
	}
}

func TestRetentionDoesNotHideALargeHistory(t *testing.T) {
	for _, c := range []struct {
		keys, history int64
		bounded, want bool
	}{
		{1, 63 << 20, false, false},
		{1, 64 << 20, false, true},
		{22 << 20, 64 << 20, false, false},
		{1, 64 << 20, true, false},
		{1, 1 << 30, true, true},
		{1 << 29, 1 << 30, true, false},
	} {
		if got := (KeyHistory{Keys: c.keys, History: c.history}).isLarge(c.bounded); got != c.want {
			t.Errorf("%+v: large is %t", c, got)
		}
	}
}
