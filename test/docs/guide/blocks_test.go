package guide

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// block is a fenced code block. line is the line of the page on which its text starts.
type block struct {
	language, text string
	line           int
}

var fenced = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```")

func readBlocks(t *testing.T, page string) []block {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(data)
	var blocks []block
	for _, m := range fenced.FindAllStringSubmatchIndex(text, -1) {
		blocks = append(blocks, block{text[m[2]:m[3]], text[m[4]:m[5]], 1 + strings.Count(text[:m[4]], "\n")})
	}
	return blocks
}
