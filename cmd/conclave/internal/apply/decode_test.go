package apply

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func parse(texts ...string) (*file, error) {
	f := &file{lines: map[string]position{}}
	for i, text := range texts {
		if err := f.parse(fmt.Sprint(i, ".yaml"), strings.NewReader(text)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func TestFilesAddUp(t *testing.T) {
	const first = "version: 1\nprune: [roles]\nx-a: &a {roles: [r]}\nusers: {a: *a}"
	f, err := parse(first, "version: 1\nprune: [users]\nusers: {b: {}}\nroles: {r: []}")
	if err != nil || f.checkReferences(&state{}) != nil || len(f.Users) != 2 || !f.prunes("users") || !f.prunes("roles") {
		t.Fatalf("%+v: %v", f, err)
	}
	if _, err := parse(first, first); err == nil || !strings.Contains(err.Error(), "1.yaml, line 4: users.a: is also in an earlier file") {
		t.Errorf("a user in two files: %v", err)
	}
	f, _ = parse(first, "version: 1")
	if err := f.checkReferences(&state{}); err == nil || !strings.Contains(err.Error(), "0.yaml, line 3") {
		t.Errorf("a missing role of the first file: %v", err)
	}
}

// A permission that a role already has stays valid, so that an export applies.
func TestStarOfAnExistingPermission(t *testing.T) {
	f, err := parse("version: 1\nroles: {r: [{namespace: '*', resource: key, name: 'a*', rights: [read]}]}")
	if err != nil || f.checkReferences(&state{manifest: f.manifest}) != nil {
		t.Errorf("it is rejected: %v", err)
	}
}

func TestUnitsAndBodiesSurviveAnExport(t *testing.T) {
	f, err := parse(`{version: 1, namespaces: {a: {protect: on, quota: {max-size: 8Gi}, queues: {q: {retain-done: 7d}},
  schedules: {s: {cron: '@daily', queue: q, body: "\ta\nb"}}}}}`)
	if err != nil {
		t.Fatal(err)
	}
	text, err := yaml.Marshal(f.manifest)
	if err == nil {
		f, err = parse(string(text))
	}
	if err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	if n := f.Namespaces["a"]; !n.Protect || n.Quota.MaxSize != 8<<30 || n.Queues["q"].RetainDone.String() != "168h" || n.Schedules["s"].Body != "\ta\nb" {
		t.Errorf("%+v", n)
	}
}

func TestErrorsNameTheLineAndTheField(t *testing.T) {
	const shop, role = "version: 1\nnamespaces:\n  shop:\n    ", "version: 1\nroles:\n  r:\n  - "
	for text, want := range map[string]string{
		"":                                                                    "is empty",
		"users: {}":                                                           "line 1: version: must be 1",
		"version: 1\n---\nversion: 1":                                         "line 2: a second document",
		"version: 1\nprune: [namespaces]":                                     "line 2: prune[0]: must be one of",
		"version: 1\nusers:\n  a: {}\n  a: {}":                                "line 3: users.a: appears again in line 4",
		"version: 1\nusers:\n  a: {password: x}":                              "line 3: users.a.password: unknown field",
		"version: 1\nusers:\n  a: {roles: [x]}":                               `line 3: users.a.roles: there is no role "x"`,
		"version: 1\nusers: &u {<<: *u}":                                      "line 2: users: must be a mapping",
		"version: 1\nnamespaces: {Shop: }":                                    "line 2: namespaces.Shop: the name must be",
		shop + "queues: {q: {job-timeout: 5}}":                                "line 4: namespaces.shop.queues.q.job-timeout: must be a duration",
		shop + "queues: {q: {job-timeout: 5ms}}":                              "job-timeout: must be from 100ms",
		shop + "queues: {q: {max-running: 1.000}}":                            "max-running: must be a whole number",
		shop + "limits: {l: {burst: 1}}":                                      "line 4: namespaces.shop.limits.l.rate: is required",
		shop + "schedules: {s: {cron: '61 * * * *', queue: q}}":               "schedules.s.cron: ",
		shop + "schedules: {s: {body: {a: 1}}}":                               "body: must be a single value",
		shop + `schedules: {s: {header: {a: "x\0y"}}}`:                        `schedules.s.header: the value of "a" must be`,
		shop + "schedules: {s: {header: {a: !!binary /wA=}}}":                 `schedules.s.header: the value of "a" must be`,
		shop + "\nusers: {a: {etcd-namespace: shop}}":                         "line 5: users.a.etcd-namespace: requires authentication",
		role + "{resource: key, rights: [read]}":                              "line 4: roles.r[0].namespace: is required",
		role + "{namespace: '*', resource: key, prefix: , rights: [read]}":    "prefix: is empty",
		role + "{namespace: '*', resource: key, name: '*', rights: [read]}":   "use prefix",
		role + "{namespace: '*', resource: key, prefix: a/*, rights: [read]}": "not a wildcard",
		shop + "schedules: {s: {body: !include a}}":                           "has the tag !include",
		role + "{namespace: x, resource: key, rights: [read]}":                `there is no namespace "x"`,
		role + "&p {namespace: '*', resource: key, rights: [read]}\n  - {<<: *p, rights: [write]}": "line 5: roles.r[1]: covers the same names as the permission in line 4",
	} {
		f, err := parse(text)
		if err == nil {
			err = f.checkReferences(&state{})
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestFileOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/apply.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "```yaml\n")
	text, _, _ = strings.Cut(text, "```")
	f, err := parse("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	if err := f.checkReferences(&state{}); err != nil || len(plan(&f.manifest, &state{})) != 6 {
		t.Errorf("the plan is %v: %v", plan(&f.manifest, &state{}), err)
	}
}
