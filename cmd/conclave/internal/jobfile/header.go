package jobfile

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

var (
	// period matches a year, a month or a date.
	period = regexp.MustCompile(`^((19|20)\d\d([-/]\d\d?){0,2}|(\d\d?[./]){2}(19|20)\d\d)$`)
	// valueKinds match an e-mail address, a URL, a UUID and a date.
	valueKinds = []*regexp.Regexp{
		regexp.MustCompile(`^\S+@\S+\.\S+$`),
		regexp.MustCompile(`^\w+://`),
		regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`),
		regexp.MustCompile(`^(\d{4}[-/]\d\d?[-/]\d\d?|(\d\d?[./]){2}\d{4})([T ]\d\d?:.*)?$`),
	}
	amount = regexp.MustCompile(`^[-+]?\d+([.,]\d+)*$`)
	digits = regexp.MustCompile(`\d+`)
)

// valueInHeader returns a name that is probably a value, judging by the row below it, if any.
func valueInHeader(names, below []string) (name string, found bool) {
	if startsWithValue(names, below) {
		return names[0], true
	}
	if commonNames(names) > 0 {
		return "", false
	}
	numbered := hasNumberedColumns(names)
	for i, name := range names[:min(len(names), len(below))] {
		cell := strings.TrimSpace(below[i])
		if sameKind(name, cell) || !numbered && isAmount(name) && amount.MatchString(cell) {
			return name, true
		}
	}
	return "", false
}

// startsWithValue reports whether a header starts with a value like the one in the row below it, if any.
func startsWithValue(names, below []string) bool {
	first := names[0]
	if first == "0" || !datum.MatchString(first) { // pandas numbers unnamed columns from 0
		return false
	}
	if len(names) == 1 || len(below) == 0 {
		return true
	}
	cell := strings.TrimSpace(below[0])
	if !period.MatchString(first) {
		return notAName(cell) || strings.ContainsAny(cell, "0123456789@")
	}
	if year, err := strconv.Atoi(first); err == nil && !period.MatchString(names[1]) {
		return notAName(cell) // it may be an ID
	} else if err == nil && names[1] == strconv.Itoa(year+1) {
		return false
	}
	return period.MatchString(cell)
}

// sameKind reports whether two cells are values of one kind, or codes that differ only in their digits.
func sameKind(name, cell string) bool {
	if name != cell && strings.ContainsFunc(name, unicode.IsLetter) && digits.ReplaceAllString(name, "0") == digits.ReplaceAllString(cell, "0") {
		return true
	}
	return slices.ContainsFunc(valueKinds, func(kind *regexp.Regexp) bool { return kind.MatchString(name) && kind.MatchString(cell) })
}

// isAmount reports whether a name is a number, other than a year or the first number that pandas gives a column.
func isAmount(name string) bool {
	return amount.MatchString(name) && name != "0" && !period.MatchString(name)
}

// hasNumberedColumns reports whether several names are numbers, and ascend, as sizes or percentiles do.
func hasNumberedColumns(names []string) bool {
	var numbers []float64
	for _, name := range names {
		if amount.MatchString(name) {
			numbers = append(numbers, number(name))
		}
	}
	return len(numbers) > 1 && slices.IsSorted(numbers)
}
