package config

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Repeatable is a text flag that remembers its different values. The last one applies, as in etcd.
type Repeatable struct {
	pflag.Value
	all []string
}

// Set implements pflag.Value.
func (r *Repeatable) Set(text string) error {
	if !slices.Contains(r.all, text) {
		r.all = append(r.all, text)
	}
	return r.Value.Set(text)
}

// readFlag takes the value of a flag. Repeated issuers add up, if they are valid together. Other lists do
// not, because that would open addresses and admit clients that etcd ignores.
func (g *given) readFlag(f *pflag.Flag) {
	g.values[f.Name] = f.Value.String()
	r, ok := f.Value.(*Repeatable)
	if !ok || len(r.all) < 2 {
		return
	}
	joined := Auth{AuthIssuers: strings.Join(r.all, ",")}
	if _, err := joined.Issuers(); err == nil && f.Name == "auth-issuers" && r.String() != "" {
		g.values[f.Name] = joined.AuthIssuers
		return
	}
	g.warn("--%s is repeated, and only its last value applies: pass it once, and separate the items of a list with commas", f.Name)
}
