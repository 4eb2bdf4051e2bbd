package auth

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

func TestExactlyTheAdminCommandsAreAudited(t *testing.T) {
	bodies := new(logv1.Command).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range bodies.Len() {
		cmd, admin := new(logv1.Command), false
		cmd.ProtoReflect().Mutable(bodies.Get(i))
		if keys := cmd.GetImportKeys(); keys != nil {
			keys.Part = &logv1.ImportPart{First: true}
		}
		eachNeed(cmd, func(need entry.Need) { admin = admin || need.Right == logv1.Right_RIGHT_ADMIN })
		if what := act(cmd); admin != (what != "") {
			t.Errorf("%s: requires admin: %v; audit record: %q", bodies.Get(i).Name(), admin, what)
		}
	}
}

func TestAuditRecordsNameTheSelectedJobs(t *testing.T) {
	for text, want := range map[string]string{
		`kick_selected_jobs{queue:"q" job_ids:[1,2]}`:                `kick jobs [1 2] of queue "q"`,
		`kick_selected_jobs{queue:"q" state:JOB_STATE_DELAYED}`:      `kick delayed jobs of queue "q"`,
		`cancel_jobs{queue:"q" job_ids:[1,2] reason:"spam"}`:         `cancel jobs [1 2] of queue "q": spam`,
		`purge_queue{queue:"q" reason:"spam"}`:                       `purge unclaimed jobs of queue "q": spam`,
		`delete_queue{queue:"q" reason:"old" cursor{last_job_id:9}}`: `delete queue "q": old`,
	} {
		cmd := new(logv1.Command)
		if err := prototext.Unmarshal([]byte(text), cmd); err != nil {
			t.Fatal(err)
		}
		if got := act(cmd); got != want {
			t.Errorf("%s is recorded as %q, want %q", text, got, want)
		}
	}
}
