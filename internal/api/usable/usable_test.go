package usable

import (
	"slices"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func TestBest(t *testing.T) {
	type instance struct {
		status logv1.InstanceStatus
		weight int
	}
	var (
		serving  = instance{logv1.InstanceStatus_INSTANCE_STATUS_SERVING, 1}
		heavy    = instance{logv1.InstanceStatus_INSTANCE_STATUS_SERVING, 9}
		standby  = instance{logv1.InstanceStatus_INSTANCE_STATUS_SERVING, 0}
		warning  = instance{logv1.InstanceStatus_INSTANCE_STATUS_WARNING, 1}
		starting = instance{logv1.InstanceStatus_INSTANCE_STATUS_STARTING, 1}
		draining = instance{logv1.InstanceStatus_INSTANCE_STATUS_DRAINING, 1}
		down     = instance{logv1.InstanceStatus_INSTANCE_STATUS_DOWN, 1}
	)
	for _, test := range []struct{ all, want []instance }{
		{nil, nil},
		{[]instance{starting, draining, down, standby, {99, 1}}, nil},
		{[]instance{warning, serving, down, warning, heavy}, []instance{serving, heavy}},
		{[]instance{warning, standby, warning}, []instance{warning, warning}},
	} {
		if got := Best(test.all, func(i instance) Rank { return RankOf(i.status, i.weight) }); !slices.Equal(got, test.want) {
			t.Errorf("Best(%v) = %v, want %v", test.all, got, test.want)
		}
	}
}
