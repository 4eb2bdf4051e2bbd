package shape

import "bytes"

// JSON calls decode if the text in data is within the limits.
func (l Limit) JSON(data []byte, decode func() error) error {
	return l.Envelope(data, maxDepth, decode)
}

// Envelope is JSON for a decoder that leaves the values below some levels as text.
// Their elements do not count.
func (l Limit) Envelope(data []byte, levels int, decode func() error) error {
	if len(data) <= smallBytes {
		return decode()
	}
	elements, depth := 0, 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			i = endOfString(data, i)
		case '}', ']':
			depth--
		case '{', '[':
			if depth++; depth > maxDepth && levels >= maxDepth {
				return errTooDeep
			}
			fallthrough
		case ',':
			if depth <= levels {
				elements++
			}
		}
	}
	return l.decode(elements, len(data), decode)
}

// endOfString returns the index of the quote that ends the string at start, or len(data).
func endOfString(data []byte, start int) int {
	for end := start; ; {
		n := bytes.IndexByte(data[end+1:], '"')
		if n < 0 {
			return len(data)
		}
		end += 1 + n
		if backslashes := end - len(bytes.TrimRight(data[:end], `\`)); backslashes%2 == 0 {
			return end
		}
	}
}
