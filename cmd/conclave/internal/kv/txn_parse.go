package kv

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// txnText is a parsed transaction: three sections, separated by blank lines.
type txnText struct {
	conditions []condition
	success    []operation
	failure    []operation
}

// condition is a line such as `mod("key") > "0"` or `holds("lock") = "17"`.
type condition struct {
	line   int
	target string
	args   []string
	sign   string
	value  string
}

// operation is a line such as `put key value`.
type operation struct {
	line  int
	words []string
}

// parseTxn reads up to the third blank line or the end. It calls prompt before each
// section.
func parseTxn(in io.Reader, prompt func(section string)) (txnText, error) {
	var text txnText
	number, section := 0, 0
	sections := []string{"compares", "success requests", "failure requests"}
	prompt(sections[0])
	lines := fileutil.Lines(in)
	for section < len(sections) && lines.Scan() {
		number++
		line := lines.Text()
		if number == 1 && strings.Contains(line, "\x00") {
			return text, cli.UsageErrorf("the transaction %s", fileutil.NotText)
		}
		if strings.TrimSpace(line) == "" {
			if section++; section < len(sections) {
				prompt(sections[section])
			}
			continue
		}
		begun := number
		err := text.add(section, begun, line)
		whole := []string{line}
		for open, ok := errors.AsType[openQuote](err); ok && lines.Scan(); open, ok = errors.AsType[openQuote](err) {
			number++
			whole = append(whole, lines.Text())
			if strings.Contains(lines.Text(), string(open)) {
				err = text.add(section, begun, strings.Join(whole, "\n"))
			}
		}
		if err != nil {
			return text, cli.UsageErrorf("line %d, %q: %w", begun, strings.TrimSpace(line), err)
		}
	}
	if err := lines.Err(); err != nil {
		return text, fmt.Errorf("cannot read the transaction: %w", err)
	}
	if len(text.success)+len(text.failure) == 0 {
		return text, cli.UsageErrorf("the transaction does nothing: after the conditions, add a blank line and the operations")
	}
	return text, nil
}

func (t *txnText) add(section, number int, line string) error {
	if section == 0 {
		c, err := parseCondition(line)
		if err != nil {
			return err
		}
		c.line = number
		t.conditions = append(t.conditions, c)
		return nil
	}
	words, err := splitWords(line)
	if err != nil {
		return err
	}
	op := operation{number, words}
	if section == 1 {
		t.success = append(t.success, op)
	} else {
		t.failure = append(t.failure, op)
	}
	return nil
}

// spaces separate words. Non-breaking ones look the same in an editor.
const spaces = " \t\u00a0\u2007\u202f"

const conditionRule = `must be a condition such as mod("key") > "0", value("key") = "text" or holds("lock") = "17"`

// parseCondition reads TARGET(ARG, …) SIGN VALUE.
func parseCondition(line string) (condition, error) {
	wrong := errors.New(conditionRule)
	target, rest, ok := strings.Cut(line, "(")
	c := condition{target: strings.TrimSpace(target)}
	if !ok {
		return c, wrong
	}
	for closed := false; !closed; {
		rest = strings.TrimLeft(rest, spaces)
		if rest == "" {
			return c, wrong
		}
		arg, after, err := firstWord(rest, spaces+",)")
		if err != nil {
			return c, err
		}
		if len(after) == len(rest) {
			return c, wrong // nothing before the comma or parenthesis
		}
		c.args = append(c.args, arg)
		rest = strings.TrimLeft(after, spaces)
		if rest == "" || rest[0] != ',' && rest[0] != ')' {
			return c, wrong
		}
		closed, rest = rest[0] == ')', rest[1:]
	}
	rest = strings.TrimLeft(rest, spaces)
	for _, sign := range []string{"!=", "=", "<", ">"} {
		if after, ok := strings.CutPrefix(rest, sign); ok {
			c.sign, rest = sign, after
			break
		}
	}
	value, err := splitWords(rest)
	if err != nil {
		return c, err
	}
	if c.sign == "" || len(value) != 1 {
		return c, wrong
	}
	c.value = value[0]
	return c, nil
}

// splitWords splits a line at spaces. Words in double quotes have Go's escapes,
// words in single quotes none.
func splitWords(line string) ([]string, error) {
	var words []string
	for rest := strings.TrimLeft(line, spaces); rest != ""; rest = strings.TrimLeft(rest, spaces) {
		word, after, err := firstWord(rest, spaces)
		if err != nil {
			return nil, err
		}
		words = append(words, word)
		rest = after
	}
	return words, nil
}

// openQuote is the error of a text that ends before this quote is closed. The text
// may go on in the next line.
type openQuote rune

func (q openQuote) Error() string {
	if q == '"' {
		return "a double quote is not closed"
	}
	return "a single quote is not closed"
}

// firstWord ends a word without quotes at one of the stop characters.
func firstWord(line, stops string) (word, rest string, err error) {
	switch line[0] {
	case '"':
		return doubleQuoted(line[1:])
	case '\'':
		end := strings.IndexByte(line[1:], '\'')
		if end < 0 {
			return "", "", openQuote('\'')
		}
		return line[1 : 1+end], line[end+2:], nil
	}
	end := strings.IndexAny(line, stops)
	if end < 0 {
		end = len(line)
	}
	return line[:end], line[end:], nil
}

// doubleQuoted reads up to the closing quote. Unlike Go's strings, it may have
// several lines and bytes that are not UTF-8.
func doubleQuoted(text string) (word, rest string, err error) {
	var out []byte
	for rest = text; rest != ""; {
		if rest[0] == '"' {
			return string(out), rest[1:], nil
		}
		char, multibyte, after, err := strconv.UnquoteChar(rest, '"')
		switch {
		case err != nil:
			return "", "", errors.New("invalid escape sequence in double quotes")
		case rest[0] != '\\':
			out = append(out, rest[:len(rest)-len(after)]...)
		case multibyte:
			out = utf8.AppendRune(out, char)
		default:
			out = append(out, byte(char))
		}
		rest = after
	}
	return "", "", openQuote('"')
}
