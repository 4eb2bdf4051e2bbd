package diskspace

import (
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Add each new command here, with whether it is refused while a disk is nearly full. By
// default it is not.
//
// Promise S5.
func TestEveryCommandIsJudged(t *testing.T) {
	grow := strings.Fields(`put import_keys restore_namespace grant_lease acquire_mutex acquire_locks set_mutex_limit campaign proclaim enqueue
		take_rate set_rate add_counter set_counter take_ids await_counter enter_barrier put_schedule run_schedule fire_schedule join_group
		register_instance update_instance create_namespace`)
	goOn := strings.Fields(`delete_range txn compact revoke_lease renew_lease expire_timers
		release_mutex cancel_acquire break_mutex release_locks cancel_locks change_lock resign cancel_campaign hand_over
		cancel_rate cancel_await leave_barrier cancel_barrier break_barrier delete_schedule pause_schedule leave_group yield_partitions break_membership
		claim_jobs extend_claim ack_job nack_job bury_job kick_jobs cancel_job cancel_claim
		kick_selected_jobs cancel_jobs purge_queue delete_queue
		deregister_instance claim_epoch register_node replace_node delete_namespace drop_namespace compute_hash
		add_user add_role grant_permission delete_user change_password revoke_tokens grant_role revoke_role delete_role revoke_permission
		enable_auth disable_auth raise_floor add_node remove_node promote_node update_node finish_node refound
		set_quota set_etcd_namespace set_placement drain_node add_shard change_shard`)
	fields := new(logv1.Command).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		name := string(field.Name())
		if slices.Contains(grow, name) == slices.Contains(goOn, name) {
			t.Errorf("%s: nobody says whether it makes the state larger", name)
			continue
		}
		command := &logv1.Command{}
		command.ProtoReflect().Set(field, command.ProtoReflect().NewField(field))
		if got, want := grows(encoded(t, command)), slices.Contains(grow, name); got != want {
			t.Errorf("%s makes the state larger: %v, want %v", name, got, want)
		}
	}
	ops := new(logv1.TxnOp).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range ops.Len() {
		field, op := ops.Get(i), &logv1.TxnOp{}
		op.ProtoReflect().Set(field, op.ProtoReflect().NewField(field))
		txn := &logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Failure: []*logv1.TxnOp{op}}}}
		if got, want := grows(encoded(t, txn)), slices.Contains(grow, string(field.Name())); got != want {
			t.Errorf("%s in a transaction makes the state larger: %v, want %v", field.Name(), got, want)
		}
	}
	first := &logv1.CreateNamespace{Name: api.DefaultNamespace} // without it a new cluster does not begin
	if grows(encoded(t, &logv1.Command{Body: &logv1.Command_CreateNamespace{CreateNamespace: first}})) {
		t.Error("the default namespace is refused")
	}
}
