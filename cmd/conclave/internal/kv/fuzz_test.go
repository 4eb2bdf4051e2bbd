package kv

import (
	"strconv"
	"strings"
	"testing"
)

// A transaction is rejected with a message that names the line, or parsed into conditions and
// operations with valid line numbers, which are rejected or can be sent.
func FuzzTxn(f *testing.F) {
	for _, text := range []string{
		"mod(\"key\") > \"0\"\n\nput key value\nget key\n\ndel key --prefix\n\n", "value(\"k\") = \"v\"\nholds(\"lock\") = \"17\"\n\nput 'a b' \"c\\n\"\n\n\n",
		"claims(\"q\", \"1\") = \"2\"\n\nput a b\n", "\n\n\n", "mod(", "lease(\"a\",) != \"\"", "put \"unclosed\n", "c(\"\xff\") < 1\n\nget \x00\n", "version(k)=1\n\nput k --lease=zz v\n",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		sections := 0
		txn, err := parseTxn(strings.NewReader(text), func(string) { sections++ })
		if sections < 1 || sections > 3 {
			t.Fatalf("%d sections", sections)
		}
		if err != nil {
			if strings.TrimSpace(err.Error()) == "" {
				t.Fatal("an error without a word")
			}
			return
		}
		lines := strings.Count(text, "\n") + 1
		for _, c := range txn.conditions {
			if c.line < 1 || c.line > lines || c.sign == "" || len(c.args) == 0 {
				t.Fatalf("a condition %+v from %q", c, text)
			}
		}
		for _, op := range append(txn.success, txn.failure...) {
			if op.line < 1 || op.line > lines || len(op.words) == 0 {
				t.Fatalf("an operation %+v from %q", op, text)
			}
		}
	})
}

// Quoting the words of a line does not change how it is read.
func FuzzWords(f *testing.F) {
	for _, line := range []string{`put a b`, `put "a\x00b" 'c d'`, `"`, `''`, `'a'b`, "\t \t", `"\u12"`} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		words, err := splitWords(line)
		if err != nil {
			return
		}
		var quoted []string
		for _, w := range words {
			quoted = append(quoted, strconv.Quote(w))
		}
		again, err := splitWords(strings.Join(quoted, " "))
		if err != nil || strings.Join(again, "\x00") != strings.Join(words, "\x00") || len(again) != len(words) {
			t.Fatalf("%q has the words %q, and then %q: %v", line, words, again, err)
		}
	})
}
