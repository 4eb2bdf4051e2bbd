package apply

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	conclave "github.com/conclavehq/conclave/sdk"
)

// change is one difference, and the call that removes it. Old or New is empty if the entry is added or removed.
type change struct {
	Kind      string `json:"kind"`
	Namespace name   `json:"namespace,omitempty"`
	Name      name   `json:"name"`
	Old       string `json:"old,omitempty"`
	New       string `json:"new,omitempty"`
	do        action
}

// planner collects changes. Removals follow additions, so that no user loses access while a role is replaced.
type planner struct {
	want              *manifest
	live              *state
	changes, removals []change
}

func plan(want *manifest, live *state) []change {
	p := planner{want: want, live: live}
	for n, content := range sorted(want.Namespaces) {
		p.namespace(n, content)
	}
	for role, permissions := range sorted(want.Roles) {
		p.role(role, permissions)
	}
	for n, u := range sorted(want.Users) {
		p.user(n, u)
	}
	p.pruneAccess()
	p.changes, p.removals = append(p.changes, p.removals...), nil // before anything that a quota can reject
	for n, content := range sorted(want.Namespaces) {
		p.queues(n, content.Queues, live.Namespaces[n].Queues)
		p.limits(n, content.Limits, live.Namespaces[n].Limits)
		p.schedules(n, content.Schedules, live.Namespaces[n].Schedules)
	}
	return append(p.changes, p.removals...)
}

func (p *planner) add(c change, do action) {
	c.do = do
	p.changes = append(p.changes, c)
}

func (p *planner) remove(c change, do action) {
	c.do = do
	p.removals = append(p.removals, c)
}

// pruned iterates over the entries that the file does not list, if it prunes their kind.
func pruned[T any](p *planner, k kind, want, live map[name]T) iter.Seq2[name, T] {
	unlisted := maps.Clone(live)
	maps.DeleteFunc(unlisted, func(n name, _ T) bool { return !p.want.prunes(k) || has(want, n) })
	return sorted(unlisted)
}

func (p *planner) namespace(n name, want namespace) {
	old, exists := p.live.Namespaces[n]
	before, after := namespace{Quota: old.Quota, Protect: old.Protect}, namespace{Quota: want.Quota, Protect: want.Protect}
	if exists && reflect.DeepEqual(before, after) {
		return
	}
	p.add(change{Kind: "namespace", Name: n, Old: showIf(exists, before), New: show(after)}, func(ctx context.Context, c *conclave.Client) (err error) {
		bytes, writes := int64(want.Quota.MaxSize), int64(want.Quota.MaxWrites)
		if !exists {
			_, err = c.CreateNamespaceWith(ctx, string(n), conclave.NamespaceOptions{MaxBytes: bytes, MaxWrites: writes})
		} else if old.Quota != want.Quota {
			_, err = c.SetQuota(ctx, string(n), conclave.QuotaChange{MaxBytes: &bytes, MaxWrites: &writes})
		}
		if err == nil && old.Protect != want.Protect {
			_, err = c.ProtectNamespace(ctx, string(n), want.Protect)
		}
		return err
	})
}

func (p *planner) queues(in name, want, live map[name]policy) {
	set := func(n name, to policy) action {
		return func(ctx context.Context, c *conclave.Client) error {
			return c.Queue(string(n)).Set(ctx, to.options()...)
		}
	}
	for n, to := range sorted(want) {
		if to != live[n] {
			p.add(change{Kind: "queue", Namespace: in, Name: n, Old: showIf(has(live, n), live[n]), New: show(to)}, set(n, to))
		}
	}
	for n, old := range pruned(p, "queues", want, live) {
		p.remove(change{Kind: "queue", Namespace: in, Name: n, Old: show(old), New: show(policy{})}, set(n, policy{}))
	}
}

func (p *planner) limits(in name, want, live map[name]limit) {
	set := func(n name, to limit) action {
		return func(ctx context.Context, c *conclave.Client) error {
			return c.Rate(string(n)).Set(ctx, to.Rate.options(to.Burst)...)
		}
	}
	for n, to := range sorted(want) {
		if to != live[n] {
			p.add(change{Kind: "limit", Namespace: in, Name: n, Old: showIf(has(live, n), live[n]), New: show(to)}, set(n, to))
		}
	}
	for n, old := range pruned(p, "limits", want, live) {
		p.remove(change{Kind: "limit", Namespace: in, Name: n, Old: show(old)}, set(n, limit{}))
	}
}

func (p *planner) schedules(in name, want, live map[name]schedule) {
	for n, to := range sorted(want) {
		old, exists := live[n]
		if reflect.DeepEqual(old, to) {
			continue
		}
		diff := change{Kind: "schedule", Namespace: in, Name: n, Old: showIf(exists, old.redacted()), New: show(to.redacted())}
		if exists && (old.Body != to.Body || !maps.Equal(old.Headers, to.Headers)) {
			diff.New += " # the body or a header changes"
		}
		p.add(diff, func(ctx context.Context, c *conclave.Client) error {
			_, err := c.Schedule(string(n)).Create(ctx, to.request(), conclave.Replace())
			return err
		})
	}
	for n, old := range pruned(p, "schedules", want, live) {
		p.remove(change{Kind: "schedule", Namespace: in, Name: n, Old: show(old.redacted())}, func(ctx context.Context, c *conclave.Client) error {
			return c.Schedule(string(n)).Delete(ctx)
		})
	}
}

// show returns an entry as one line of YAML.
func show[T any](entry T) string {
	text, err := yaml.Marshal(struct {
		V T `yaml:"v,flow"`
	}{entry})
	if err != nil {
		return fmt.Sprintf("(%v)", err)
	}
	return strings.TrimSpace(strings.TrimPrefix(string(text), "v:"))
}

func showIf[T any](exists bool, entry T) string {
	if !exists {
		return ""
	}
	return show(entry)
}
