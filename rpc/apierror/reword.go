package apierror

import (
	"strconv"
	"strings"
)

// Reword returns the text that clients see for a rejection from the state machine.
//
// Replicas store rejection texts and include them in their hash, so the stored wording can never
// change. Reword matches the whole text against the formats in wordings and copies the arguments
// verbatim, which keeps user-supplied names intact. Any other text is returned unchanged. Each
// format takes at most one pass over the text.
func Reword(text string) string {
	for _, w := range wordings {
		if args, ok := scan(w.stored, text); ok {
			return fill(w.shown, args)
		}
	}
	return text
}

// scan reports whether text was printed with format, and returns the printed arguments.
func scan(format, text string) (args []string, ok bool) {
	for {
		literal, rest, hasVerb := strings.Cut(format, "%")
		if text, ok = strings.CutPrefix(text, literal); !ok || !hasVerb {
			return args, ok && text == ""
		}
		format = rest[1:]
		arg := argument(rest[0], text, format)
		if arg == "" {
			return nil, false
		}
		args, text = append(args, arg), text[len(arg):]
	}
}

// argument returns the prefix of text that verb printed, or "" if there is none. A %s extends to
// the first occurrence of the literal that follows it in the format.
func argument(verb byte, text, following string) string {
	switch verb {
	case 'q':
		quoted, _ := strconv.QuotedPrefix(text)
		return quoted
	case 'd':
		rest := strings.TrimLeft(strings.TrimPrefix(text, "-"), "0123456789")
		return text[:len(text)-len(rest)]
	}
	if literal, _, _ := strings.Cut(following, "%"); literal != "" {
		text, _, _ = strings.Cut(text, literal)
	}
	return text
}

// fill replaces the verbs of format with already printed arguments.
func fill(format string, args []string) string {
	var out strings.Builder
	for _, arg := range args {
		literal, rest, _ := strings.Cut(format, "%")
		out.WriteString(literal)
		out.WriteString(arg)
		format = rest[1:]
	}
	return out.String() + format
}
