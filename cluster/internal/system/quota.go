package system

import (
	"context"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// SetQuota changes the limits of a namespace that are not nil.
func (t *Tables) SetQuota(ctx context.Context, name string, maxBytes, maxWrites *int64) (*logv1.Namespace, error) {
	set := &logv1.SetQuota{Name: name, MaxBytes: maxBytes, MaxWrites: maxWrites}
	result, err := t.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_SetQuota{SetQuota: set}})
	return result.GetSetQuota().GetNamespace(), err
}
