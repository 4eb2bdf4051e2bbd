package apierror

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var verbs = regexp.MustCompile(`%.`)

func TestWordings(t *testing.T) {
	file, err := os.ReadFile("../../statemachine/testdata/stored_texts.txt")
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.Split(string(file), "\n")
	// The name contains a stored text, a verb and characters that %q escapes.
	samples := map[string]any{"%d": -42, "%q": "nobody leads\" exists %d \xff\n", "%s": "node-1"}
	for _, w := range wordings {
		if !slices.Contains(stored, strconv.Quote(w.stored)) {
			t.Errorf("%q is not a stored text", w.stored)
		}
		var args []any
		for _, verb := range verbs.FindAllString(w.stored, -1) {
			args = append(args, samples[verb])
		}
		text, want := fmt.Sprintf(w.stored, args...), fmt.Sprintf(w.shown, args...)
		if got := Reword(text); got != want || strings.Contains(want, "%!") {
			t.Errorf("Reword(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestRewordKeepsOtherTexts(t *testing.T) {
	for _, text := range []string{
		"",
		"lease  exists",
		"lease 7 exists and was not imported",
		`user "unterminated exists`,
		`there is no queue "nobody leads"`,
		"the barrier was broken: nobody leads",
		`role "` + strings.Repeat(`\"`, 1<<16),
	} {
		if got := Reword(text); got != text {
			t.Errorf("Reword(%.80q) = %.80q, want it unchanged", text, got)
		}
	}
}
