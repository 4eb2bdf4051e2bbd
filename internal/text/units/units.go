// Package units parses the durations, sizes and Booleans of flags and configuration files.
package units

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// longUnits splits a duration into weeks, days and the rest, which Go can parse.
var longUnits = regexp.MustCompile(`(?s)^(?:([0-9.]+)w)?(?:([0-9.]+)d)?(.*)$`)

// Duration parses a duration of Go, which may begin with weeks and days, as in 7d or 1d12h.
func Duration(text string) (total time.Duration, ok bool) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, true
	}
	for i, part := range longUnits.FindStringSubmatch(text)[1:] {
		if part == "" {
			continue
		}
		factor := [...]time.Duration{7 * 24, 24, 1}[i]
		if factor > 1 {
			part += "h"
		}
		d, err := time.ParseDuration(part)
		if err != nil || d < 0 || d > (math.MaxInt64-total)/factor {
			return 0, false
		}
		total += d * factor
	}
	return total, text != ""
}

var (
	size   = regexp.MustCompile(`^\s*(\+?[0-9]+)\s*(?:([KMGT])iB?)?$`)
	shifts = map[string]int{"K": 10, "M": 20, "G": 30, "T": 40}
)

// Size parses a positive number of bytes with an optional binary unit, as in 512MiB or 8Gi.
func Size(text string) (bytes int64, ok bool) {
	parts := size.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	n, err := strconv.ParseInt(parts[1], 10, 64)
	return n << shifts[parts[2]], err == nil && n >= 1 && n <= math.MaxInt64>>shifts[parts[2]]
}

// Bool parses the Booleans of Go's flags and of YAML 1.1.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "t", "yes", "y", "on", "1":
		return true, true
	case "false", "f", "no", "n", "off", "0":
		return false, true
	}
	return false, false
}

// Normalize returns the value of a flag in the syntax of Go's flags. kind is the flag's type.
func Normalize(name, kind, text string) string {
	if d, ok := Duration(text); ok && kind == "duration" {
		return d.String()
	}
	if on, ok := Bool(text); ok && kind == "bool" {
		return strconv.FormatBool(on)
	}
	if bytes, ok := Size(text); ok && strings.HasSuffix(name, "-bytes") {
		return strconv.FormatInt(bytes, 10)
	}
	return text
}
