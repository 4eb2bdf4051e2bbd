package test

import (
	"fmt"
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/model"
)

func register(state *model.State, service, id string) {
	do(state, &logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 7, TtlMs: 1000}}})
	do(state, &logv1.Command{Body: &logv1.Command_RegisterInstance{RegisterInstance: &logv1.RegisterInstance{
		Instance: &logv1.Instance{Service: service, Id: id, LeaseId: 7},
	}}})
}

// Updates merge their metadata, up to a limit.
func TestMetadataIsBounded(t *testing.T) {
	state := model.New()
	register(state, "s", "1")
	update := func(key, value string) logv1.Reason {
		return do(state, &logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{
			Service: "s", Id: "1", Metadata: map[string]string{key: value},
		}}}).GetRefusal().GetReason()
	}
	for i := range 64 {
		if reason := update(fmt.Sprint("k", i), "v"); reason != logv1.Reason_REASON_UNSPECIFIED {
			t.Fatalf("entry %d: %v", i, reason)
		}
	}
	if reason := update("one more", "v"); reason != logv1.Reason_REASON_TOO_MANY {
		t.Errorf("entry 65: %v, want TOO_MANY", reason)
	}
	if reason := update("k0", strings.Repeat("v", 4096)); reason != logv1.Reason_REASON_TOO_MANY {
		t.Errorf("large entry: %v, want TOO_MANY", reason)
	}
	if reason := update("k0", ""); reason != logv1.Reason_REASON_UNSPECIFIED {
		t.Errorf("removal: %v", reason)
	}
}

// A page of one service never has instances of another one.
func TestPageStaysInItsService(t *testing.T) {
	state := model.New()
	for _, service := range []string{"a", "b", "c"} {
		register(state, service, "1")
	}
	answer := state.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_ListInstances{
		ListInstances: &queryv1.ListInstances{Service: "c", AfterService: "a", AfterId: "0"},
	}})
	for _, i := range answer.GetListInstances().GetInstances() {
		if i.GetService() != "c" {
			t.Errorf("the page of c shows instance %q of %q", i.GetId(), i.GetService())
		}
	}
}

// Promise G10.
func TestTakeOverInstance(t *testing.T) {
	state := model.New()
	register(state, "s", "1")
	do(state, &logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 8, TtlMs: 1000}}})
	drained := do(state, &logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{
		Service: "s", Id: "1", Status: logv1.InstanceStatus_INSTANCE_STATUS_DRAINING,
	}}}).GetUpdateInstance().GetInstance()
	takeOver := func(former ...int64) *logv1.Result {
		return do(state, &logv1.Command{Body: &logv1.Command_RegisterInstance{RegisterInstance: &logv1.RegisterInstance{
			Instance: &logv1.Instance{Service: "s", Id: "1", LeaseId: 8}, FormerLeaseIds: former,
		}}})
	}
	if reason := takeOver(6).GetRefusal().GetReason(); reason != logv1.Reason_REASON_INSTANCE_EXISTS {
		t.Errorf("a takeover from another session: %v, want INSTANCE_EXISTS", reason)
	}
	got := takeOver(6, 7).GetRegisterInstance().GetInstance()
	if got.GetLeaseId() != 8 || got.GetCreateRevision() != drained.GetCreateRevision() || got.GetStatus() != drained.GetStatus() {
		t.Errorf("%v became %v", drained, got)
	}
	for _, lease := range []int64{7, 8} {
		do(state, &logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: lease}}})
		read := do(state, &logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{Service: "s", Id: "1"}}})
		if exists := read.GetRefusal() == nil; exists != (lease == 7) {
			t.Errorf("after the end of session %d, the instance exists: %v", lease, exists)
		}
	}
}
