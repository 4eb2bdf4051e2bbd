package targets

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	serving  = logv1.InstanceStatus_INSTANCE_STATUS_SERVING
	warning  = logv1.InstanceStatus_INSTANCE_STATUS_WARNING
	draining = logv1.InstanceStatus_INSTANCE_STATUS_DRAINING
)

type decoded struct {
	Targets []string
	Labels  map[string]string
}

func encode(t *testing.T, all bool, instances ...*logv1.Instance) (groups []decoded) {
	t.Helper()
	list := NewList("ns", all)
	for _, instance := range instances {
		if err := list.Add(instance); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	if err := errors.Join(list.Send(&out), json.Unmarshal(out.Bytes(), &groups)); err != nil || groups == nil || list.Empty() != (len(groups) == 0) {
		t.Fatalf("%s: %v", &out, err)
	}
	return groups
}

func TestSelection(t *testing.T) {
	instances := []*logv1.Instance{
		{Service: "a", Address: "10.0.0.1:10", Status: warning, Weight: 1},
		{Service: "a", Address: "10.0.0.2:10", Status: serving, Weight: 1},
		{Service: "a", Address: "10.0.0.3", Status: serving, Weight: 0},
		{Service: "b", Address: "fd00::1", Status: warning, Weight: 1},
		{Service: "b", Address: "db:5432", Status: draining, Weight: 1},
		{Service: "b", Address: "http://db", Status: serving, Weight: 1},
	}
	for all, want := range map[bool][]string{
		false: {"10.0.0.2:10", "[fd00::1]"},
		true:  {"10.0.0.1:10", "10.0.0.2:10", "10.0.0.3", "[fd00::1]", "db:5432"},
	} {
		var got []string
		for _, g := range encode(t, all, instances...) {
			got = append(got, g.Targets...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("all=%t: got %q, want %q", all, got, want)
		}
	}
	encode(t, false)
}

func TestLabels(t *testing.T) {
	got := encode(t, false, &logv1.Instance{
		Service: "a b/ü", Id: `"1"`, Address: "db:1", Status: serving, Weight: 3, Zone: "eu",
		Metadata: map[string]string{"a-b": "dash", "a_b": "exact", "a~b": "tilde", "ü.x": "<\n>"},
	})[0].Labels
	want := make(map[string]string)
	for name, value := range map[string]string{
		"namespace": "ns", "service": "a b/ü", "instance": `"1"`, "zone": "eu", "status": "serving", "weight": "3",
		"metadata_a_b": "exact", "metadata___x": "<\n>",
	} {
		want["__meta_conclave_"+name] = value
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSizeLimit(t *testing.T) {
	large := &logv1.Instance{Address: "db:1", Metadata: map[string]string{"k": strings.Repeat("v", 4096)}}
	list := NewList("ns", true)
	for range maxBytes / 4096 {
		if errors.Is(list.Add(large), errTooLarge) {
			return
		}
	}
	t.Error("the list has no limit")
}
