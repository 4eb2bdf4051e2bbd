package auth

import (
	"reflect"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func TestTenantSeesOnlyItsPlacement(t *testing.T) {
	blue, red := api.Namespace{Name: "blue", ID: 2}, api.Namespace{Name: "red", ID: 3}
	all := func() api.Placement {
		return api.Placement{Shards: []api.PlacedShard{
			{ID: 2, Bytes: 10, Namespaces: []api.Namespace{red, blue}},
			{ID: 4, Bytes: 20, Namespaces: []api.Namespace{red}},
			{ID: 6, Bytes: 30, Namespaces: []api.Namespace{blue}},
		}}
	}
	tenant := Viewer{user: &user{permissions: []*logv1.Permission{{NamespaceId: blue.ID, Right: logv1.Right_RIGHT_ADMIN, RangeEnd: []byte{0}}}}}
	given := all()
	want := []api.PlacedShard{
		{ID: 2, Namespaces: []api.Namespace{blue}},
		{ID: 4, Namespaces: []api.Namespace{}},
		{ID: 6, Bytes: 30, Namespaces: []api.Namespace{blue}},
	}
	if got := tenant.Placement(given).Shards; !reflect.DeepEqual(got, want) {
		t.Errorf("a tenant sees %+v", got)
	}
	if got := (Viewer{user: theNode}).Placement(given); !reflect.DeepEqual(got, all()) {
		t.Errorf("root sees %+v", got)
	}
}
