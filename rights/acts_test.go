package rights

import (
	"testing"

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
