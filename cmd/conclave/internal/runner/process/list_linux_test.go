package process

import (
	"slices"
	"testing"
)

func TestParseNamespaceIDs(t *testing.T) {
	for line, want := range map[string][]int{
		"NSpid:\t4711":     {4711},
		"NSpid:\t4711\t12": {4711, 12},
		"NSpid:\t4711\t0":  nil,
		"NSpid:\t0\t0":     nil,
		"":                 nil,
	} {
		if got := parseNamespaceIDs("Name:\tsh\n" + line + "\nNSpgid:\t3\n"); !slices.Equal(got, want) {
			t.Errorf("%q gives %v, want %v", line, got, want)
		}
	}
}
