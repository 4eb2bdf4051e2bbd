package conclave

import (
	"slices"
	"unicode/utf8"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// maxKeyBytes is the longest key that a request can name. The etcd API can write longer ones.
const maxKeyBytes = 4096

// spanAfter returns the rest of a span after a page of its keys. A request cannot name the successor
// of every key, so the rest may begin with some repeated keys from the end of the page.
func spanAfter(span *conclavev1.Span, page []KV) (rest *conclavev1.Span, repeated int) {
	for i, kv := range slices.Backward(page) {
		switch {
		case !utf8.ValidString(kv.Key) || len(kv.Key) > maxKeyBytes:
		case len(kv.Key) == maxKeyBytes:
			return spanFrom(span, kv.Key), len(page) - i
		default:
			return spanFrom(span, kv.Key+"\x00"), len(page) - i - 1
		}
	}
	return span, len(page)
}

// spanFrom returns the part of a span that begins at a key in it.
func spanFrom(span *conclavev1.Span, key string) *conclavev1.Span {
	rest := &conclavev1.Span{Key: key}
	switch extent := span.GetExtent().(type) {
	case *conclavev1.Span_Prefix:
		if end := textPrefixEnd(span.GetKey()); end != "" {
			rest.Extent = &conclavev1.Span_End{End: end}
			return rest
		}
		rest.Extent = &conclavev1.Span_FromKey{FromKey: true}
	case *conclavev1.Span_End, *conclavev1.Span_FromKey:
		rest.Extent = extent
	}
	return rest
}

// textPrefixEnd returns the first valid UTF-8 string after all keys with the
// prefix, or "" if there is none. It must be valid because Protobuf strings are;
// UTF-8 sorts by code point.
func textPrefixEnd(prefix string) string {
	for prefix != "" {
		last, size := utf8.DecodeLastRuneInString(prefix)
		prefix = prefix[:len(prefix)-size]
		switch {
		case last == 0xD7FF: // skip the surrogates, which UTF-8 excludes
			return prefix + string(rune(0xE000))
		case last < utf8.MaxRune:
			return prefix + string(last+1)
		}
	}
	return ""
}
