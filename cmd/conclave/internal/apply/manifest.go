package apply

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// manifest is the content of a file. The tag "range" has the least and the greatest value of a field other
// than 0, or for a text its greatest size. They are the server's limits, checked before anything is written.
type manifest struct {
	Version    int64                 `yaml:"version"`
	Prune      []kind                `yaml:"prune,omitempty,flow"`
	Namespaces map[name]namespace    `yaml:"namespaces,omitempty"`
	Roles      map[name][]permission `yaml:"roles,omitempty"`
	Users      map[name]user         `yaml:"users,omitempty"`
}

type namespace struct {
	Quota     quota             `yaml:"quota,omitempty,flow"`
	Protect   bool              `yaml:"protect,omitempty"`
	Queues    map[name]policy   `yaml:"queues,omitempty"`
	Limits    map[name]limit    `yaml:"limits,omitempty"`
	Schedules map[name]schedule `yaml:"schedules,omitempty"`
}

type quota struct {
	MaxSize   size      `yaml:"max-size,omitempty"`
	MaxWrites perSecond `yaml:"max-writes,omitempty"`
}

type policy struct {
	MaxRunning        int64    `yaml:"max-running,omitempty" range:"0 10000000"`
	MaxRunningPerLane int64    `yaml:"max-running-per-lane,omitempty" range:"0 10000000"`
	Rate              rate     `yaml:"rate,omitempty"`
	Burst             int64    `yaml:"burst,omitempty" range:"1 100000000"`
	JobTimeout        duration `yaml:"job-timeout,omitempty" range:"100ms 8784h"`
	RetainDone        duration `yaml:"retain-done,omitempty" range:"0 8784h"`
	ExpireDead        duration `yaml:"expire-dead,omitempty" range:"0 8784h"`
}

type limit struct {
	Rate  rate  `yaml:"rate"`
	Burst int64 `yaml:"burst,omitempty" range:"1 100000000"`
}

type user struct {
	Roles         []name `yaml:"roles,omitempty,flow"`
	EtcdNamespace name   `yaml:"etcd-namespace,omitempty"`
}

// root is the user and the role that are never removed.
const root = "root"

// checked is an entry with rules across its fields. check also gives equal settings one spelling.
type checked interface {
	check() (field string, err error)
}

var errRequired = errors.New("is required")

func (m *manifest) check() (string, error) {
	if m.Version != 1 {
		return "version", errors.New("must be 1")
	}
	return "", nil
}

func (m *manifest) prunes(k kind) bool { return slices.Contains(m.Prune, k) }

func (p *policy) check() (string, error) {
	if p.Rate.IsZero() && p.Burst != 0 {
		return "burst", errors.New("requires a rate")
	}
	p.Burst = p.Rate.ownBurst(p.Burst)
	return "", nil
}

func (p policy) options() []conclave.PolicyOption {
	return []conclave.PolicyOption{
		conclave.MaxRunning(int(p.MaxRunning)), conclave.MaxRunningPerLane(int(p.MaxRunningPerLane)),
		conclave.MaxRate(p.Rate.options(p.Burst)...), conclave.JobTimeout(time.Duration(p.JobTimeout)),
		conclave.RetainDone(time.Duration(p.RetainDone)), conclave.ExpireDead(time.Duration(p.ExpireDead)),
	}
}

func policyFrom(p conclave.QueuePolicy) policy {
	r := rate{p.Rate, p.RatePeriod}
	return policy{p.MaxRunning, p.MaxRunningPerLane, r, r.ownBurst(p.Burst), duration(p.JobTimeout), duration(p.RetainDone), duration(p.ExpireDead)}
}

func (l *limit) check() (string, error) {
	if l.Rate.IsZero() {
		return "rate", errRequired
	}
	l.Burst = l.Rate.ownBurst(l.Burst)
	return "", nil
}

func (u *user) check() (string, error) {
	u.Roles = distinct(u.Roles)
	return "", nil
}

func distinct[T cmp.Ordered](all []T) []T { return slices.Compact(slices.Sorted(slices.Values(all))) }

// sorted iterates over a map by name.
func sorted[T any](entries map[name]T) iter.Seq2[name, T] {
	return func(yield func(name, T) bool) {
		for _, n := range slices.Sorted(maps.Keys(entries)) {
			if !yield(n, entries[n]) {
				return
			}
		}
	}
}

func convert[To, From ~string](all []From) (out []To) {
	for _, each := range all {
		out = append(out, To(each))
	}
	return out
}
