package why

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/text/names"
	conclave "github.com/conclavehq/conclave/sdk"
)

// summary combines the overviews of some namespaces.
type summary struct {
	Examined      []string         `json:"examined"`
	Counts        map[string]int64 `json:"counts"`
	Findings      []finding        `json:"findings"`
	TotalFindings int64            `json:"total_findings"`
	Restricted    bool             `json:"restricted"`
	// Unexamined has the namespaces by what was not examined in them.
	Unexamined map[string][]string `json:"unexamined"`

	truncated []string // kinds
}

func newSummary() summary {
	return summary{Examined: []string{}, Counts: map[string]int64{}, Findings: []finding{}, Unexamined: map[string][]string{}}
}

// examineAll examines the user's namespaces for at most half of the timeout.
func examineAll(ctx context.Context, a *cli.App, c *conclave.Client) *summary {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(a.Timeout(), time.Minute)/2)
	defer cancel()
	all := newSummary()
	list, err := c.Namespaces(ctx)
	if err != nil {
		all.omit("*", "everything ("+err.Error()+")")
	} else if len(list) == 0 {
		all.omit("*", "everything (this user lacks the permission to read any namespace)")
	}
	list = slices.DeleteFunc(list, func(ns conclave.NamespaceInfo) bool { return ns.State != "active" })
	byShard := make(map[uint64][]int) // so that an unavailable shard does not delay the others
	for i, ns := range list {
		byShard[ns.Shard] = append(byShard[ns.Shard], i)
	}
	overviews, errs := make([]*conclave.Overview, len(list)), make([]error, len(list))
	var running sync.WaitGroup
	for _, indexes := range byShard {
		running.Go(func() {
			for _, i := range indexes {
				if overviews[i], errs[i] = c.OverviewOf(ctx, list[i].Name); errs[i] != nil && ctx.Err() != nil {
					errs[i] = errors.New("no response within half of --timeout")
				}
			}
		})
	}
	running.Wait()
	for i, ns := range list {
		if errs[i] != nil {
			all.omit(ns.Name, "everything ("+errs[i].Error()+")")
		} else {
			all.add(ns.Name, "conclave -n "+output.ShellQuote(ns.Name), overviews[i])
		}
	}
	delete(all.Counts, "key")                                                                            // a node has it for only some namespaces
	slices.SortStableFunc(all.Findings, func(a, b finding) int { return cmp.Compare(a.Level, b.Level) }) // critical first
	return &all
}

func (s *summary) omit(namespace, what string) {
	s.Unexamined[what] = append(s.Unexamined[what], namespace)
}

// add adds a namespace. The commands in its findings begin with program.
func (s *summary) add(namespace, program string, o *conclave.Overview) {
	for _, n := range o.Counts {
		if s.Counts[n.Kind] += n.Count; n.Truncated {
			s.truncated = append(s.truncated, n.Kind)
		}
	}
	for _, what := range o.Unexamined {
		s.omit(namespace, what)
	}
	s.Examined, s.TotalFindings, s.Restricted = append(s.Examined, namespace), s.TotalFindings+o.TotalFindings, s.Restricted || o.Restricted
	for _, f := range o.Findings {
		level := "warning"
		if f.Critical {
			level = "critical"
		}
		s.Findings = append(s.Findings, finding{
			Namespace: namespace, Level: level, Kind: f.Kind, Resource: f.Resource.Kind, Name: f.Resource.Name,
			Summary: format(program, f.Summary), Detail: format(program, f.Detail), Since: f.Since,
		})
	}
}

// nouns has the kinds of resources that people call differently.
var nouns = map[string]string{"mutex": "lock", "rate": "rate limit", "partition": "partition group"}

func (s *summary) counts() (counts []string) {
	for _, kind := range slices.Sorted(maps.Keys(s.Counts)) {
		if count := output.Count(s.Counts[kind], cmp.Or(nouns[kind], kind)); slices.Contains(s.truncated, kind) {
			counts = append(counts, "over "+count)
		} else if s.Counts[kind] > 0 {
			counts = append(counts, count)
		}
	}
	return counts
}

func (s *summary) notes() (notes []string) {
	for _, what := range slices.Sorted(maps.Keys(s.Unexamined)) {
		notes = append(notes, output.Printable("not examined in "+namespaces(s.Unexamined[what])+": "+what))
	}
	return notes
}

func namespaces(list []string) string {
	if len(list) == 1 {
		return "namespace " + list[0]
	}
	return "namespaces " + names.List(list)
}
