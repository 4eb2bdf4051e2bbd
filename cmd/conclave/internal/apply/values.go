package apply

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/text/lazy"
	"github.com/conclavehq/conclave/internal/text/units"
	conclave "github.com/conclavehq/conclave/sdk"
)

// scalar is a value with its own syntax, which is that of the flag of the same name.
type scalar interface{ parse(text string) error }

// name is the name of a namespace, a role, a user or a resource.
type name string

func (n *name) parse(text string) error {
	if text == "" || len(text) > 256 || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return errors.New("must be 1 to 256 bytes of printable text")
	}
	*n = name(text)
	return nil
}

// payload is a text that may be empty, and that differences do not show.
type payload string

// MarshalYAML implements yaml.Marshaler. The encoder's block of lines is invalid if it begins with a tab.
func (p payload) MarshalYAML() (any, error) {
	if strings.Contains(string(p), "\t") && utf8.ValidString(string(p)) {
		return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: string(p)}, nil
	}
	return string(p), nil
}

// kind is a kind of entry that can be pruned.
type kind string

func (k *kind) parse(text string) error {
	*k = kind(text)
	return oneOf(text, "users", "roles", "queues", "limits", "schedules")
}

func oneOf(text string, allowed ...string) error {
	if slices.Contains(allowed, text) {
		return nil
	}
	return fmt.Errorf("must be one of %s, not %q", strings.Join(allowed, ", "), text)
}

type duration time.Duration

func (d *duration) parse(text string) error {
	parsed, ok := units.Duration(text)
	if !ok || parsed%time.Millisecond != 0 {
		return fmt.Errorf("must be a duration in ms, s, m, h, d or w, such as 90s or 7d, not %q", text)
	}
	*d = duration(parsed)
	return nil
}

// zeroUnits matches the end of "5m0s" and "1h0m0s".
var zeroUnits = lazy.Regexp(`(h)0m0s$|(m)0s$`)

func (d duration) String() string {
	return zeroUnits().ReplaceAllString(time.Duration(d).String(), "$1$2")
}

// MarshalYAML implements yaml.Marshaler.
func (d duration) MarshalYAML() (any, error) { return d.String(), nil }

type size int64

func (s *size) parse(text string) error {
	n, ok := units.Size(text)
	if !ok && text != "0" {
		return fmt.Errorf("must be a size such as 8GiB, not %q", text)
	}
	*s = size(n)
	return nil
}

// MarshalYAML implements yaml.Marshaler. It never rounds.
func (s size) MarshalYAML() (any, error) {
	units := []string{"", "KiB", "MiB", "GiB"}
	for ; s%1024 == 0 && len(units) > 1; s /= 1024 {
		units = units[1:]
	}
	if units[0] == "" {
		return int64(s), nil
	}
	return fmt.Sprintf("%d%s", s, units[0]), nil
}

type perSecond int64

func (p *perSecond) parse(text string) error {
	n, err := strconv.ParseInt(strings.TrimSuffix(text, "/s"), 10, 64)
	if err != nil || n < 0 {
		return fmt.Errorf("must be a rate per second, such as 2000/s, not %q", text)
	}
	*p = perSecond(n)
	return nil
}

// MarshalYAML implements yaml.Marshaler.
func (p perSecond) MarshalYAML() (any, error) { return fmt.Sprintf("%d/s", p), nil }

type rate struct {
	tokens int64
	period time.Duration
}

func (r *rate) parse(text string) error {
	switch tokens, period, ok := cli.ParseRate(text); {
	case text == "0":
	case !ok || period%time.Millisecond != 0:
		return fmt.Errorf("%s, not %q", cli.RateRule, text)
	case tokens > 100_000_000 || period > 366*24*time.Hour:
		return errors.New("must have at most 100000000 tokens, and a period of at most 366 days")
	default:
		*r = rate{int64(tokens), period}
	}
	return nil
}

// IsZero implements yaml.IsZeroer.
func (r rate) IsZero() bool { return r.tokens == 0 }

// MarshalYAML implements yaml.Marshaler.
func (r rate) MarshalYAML() (any, error) {
	period := duration(r.period).String()
	if len(period) == 2 {
		period = strings.TrimPrefix(period, "1")
	}
	return fmt.Sprintf("%d/%s", r.tokens, period), nil
}

// ownBurst returns 0 for the default burst.
func (r rate) ownBurst(burst int64) int64 {
	if burst == r.tokens {
		return 0
	}
	return burst
}

func (r rate) options(burst int64) []conclave.RateOption {
	if r.IsZero() {
		return nil
	}
	return []conclave.RateOption{conclave.Per(r.period, int(r.tokens)), conclave.Burst(int(burst))}
}
