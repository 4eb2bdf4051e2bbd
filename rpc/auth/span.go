package auth

import (
	"slices"
	"sort"
	"strings"
)

// span is the names from one up to but without another.
type span struct {
	from, to string
	endless  bool // there is no upper bound
}

// spanOf returns the names in [key, rangeEnd): one name if rangeEnd is empty, no upper bound
// if it is one zero byte.
func spanOf(key, rangeEnd []byte) span {
	switch {
	case len(rangeEnd) == 0:
		return span{from: string(key), to: string(key) + "\x00"}
	case len(rangeEnd) == 1 && rangeEnd[0] == 0:
		return span{from: string(key), endless: true}
	}
	return span{from: string(key), to: string(rangeEnd)}
}

// spans are sorted and do not touch each other.
type spans []span

// merge sorts spans and joins those that overlap or touch.
func (s spans) merge() spans {
	slices.SortFunc(s, func(a, b span) int { return strings.Compare(a.from, b.from) })
	merged := s[:0]
	for _, next := range s {
		if !next.endless && next.from >= next.to {
			continue // empty
		}
		if len(merged) == 0 {
			merged = append(merged, next)
			continue
		}
		last := &merged[len(merged)-1]
		switch {
		case last.endless:
		case next.from > last.to:
			merged = append(merged, next)
		case next.endless:
			last.endless = true
		default:
			last.to = max(last.to, next.to)
		}
	}
	return merged
}

// cover reports whether all names in [key, rangeEnd) are in the spans.
func (s spans) cover(key, rangeEnd []byte) bool {
	i := sort.Search(len(s), func(i int) bool { return s[i].from > string(key) }) - 1
	switch {
	case i < 0:
		return false
	case s[i].endless:
		return true
	case len(rangeEnd) == 0:
		return string(key) < s[i].to
	case len(rangeEnd) == 1 && rangeEnd[0] == 0:
		return false
	}
	return string(key) < s[i].to && string(rangeEnd) <= s[i].to
}
