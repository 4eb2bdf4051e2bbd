package sentence

import (
	"testing"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func TestArgumentsAreNotFormats(t *testing.T) {
	phrases := New("{} failed with {} after {}", &logv1.Card{Identity: "w", Labels: map[string]string{"a": "b"}}, "{} %s", time.Second).GetPhrases()
	if len(phrases) != 3 {
		t.Fatalf("got %v", phrases)
	}
	if holder := phrases[0].GetHolder(); holder.GetIdentity() != "w" || holder.GetLabels() != nil {
		t.Errorf("the holder is %v", holder)
	}
	if text, took := phrases[1].GetText(), phrases[2].GetDuration().AsDuration(); text != " failed with {} %s after " || took != time.Second {
		t.Errorf("got %q and %v", text, took)
	}
}
