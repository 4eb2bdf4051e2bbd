package registry

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ListInstances returns the instances of one or all services, by service and ID. A
// watch from the answer's revision continues without a gap.
func ListInstances(r core.Reader, q *queryv1.ListInstances) (*queryv1.ListInstancesResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	from := keys.Prefix(r.Namespace(), keys.Instance)
	if q.GetService() != "" {
		from = keys.Name(from, q.GetService())
	}
	if q.GetId() != "" {
		from = instanceKey(r, q.GetService(), q.GetId())
	}
	to := keys.After(from)
	if q.GetAfterId() != "" {
		service := q.GetService()
		if service == "" {
			service = q.GetAfterService()
		}
		from = keys.After(instanceKey(r, service, q.GetAfterId()))
	}
	result := &queryv1.ListInstancesResult{Revision: int64(r.Revision())}
	scanInstances(r, q.GetVisible(), from, to, func(service, id string, rec *storagev1.InstanceRecord) bool {
		if !page.Reserve() {
			result.More = true
			return false
		}
		result.Instances = append(result.Instances, instanceInfo(service, id, rec))
		return true
	})
	return result, nil
}

// ListServices returns the services that have instances, by name.
func ListServices(r core.Reader, q *queryv1.ListServices) (*queryv1.ListServicesResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	table := keys.Prefix(r.Namespace(), keys.Instance)
	from := append(keys.Prefix(r.Namespace(), keys.Instance), q.GetPrefix()...)
	to := keys.After(from)
	if q.GetAfter() != "" && q.GetAfter() >= q.GetPrefix() {
		from = keys.After(keys.Name(table, q.GetAfter()))
	}
	result := &queryv1.ListServicesResult{}
	var current *queryv1.ServiceSummary
	scanInstances(r, q.GetVisible(), from, to, func(service, _ string, rec *storagev1.InstanceRecord) bool {
		if current == nil || current.Service != service {
			if !page.Reserve() {
				result.More = true
				return false
			}
			current = &queryv1.ServiceSummary{Service: service}
			result.Services = append(result.Services, current)
		}
		current.Instances++
		if rec.GetStatus() == logv1.InstanceStatus_INSTANCE_STATUS_SERVING {
			current.Serving++
		}
		return true
	})
	return result, nil
}

// scanInstances visits the instances of visible services in a range of keys.
func scanInstances(r core.Reader, visible *queryv1.Visible, from, to []byte, visit func(service, id string, rec *storagev1.InstanceRecord) bool) {
	header := len(keys.Prefix(r.Namespace(), keys.Instance))
	core.ScanVisible(r, visible, from, to, func(key, value []byte) bool {
		service, rest, err := keys.ReadName(key[header:])
		if err != nil {
			panic(fmt.Sprintf("recipes: instance key %x: %v", key, err))
		}
		id, _, err := keys.ReadName(rest)
		if err != nil {
			panic(fmt.Sprintf("recipes: instance key %x: %v", key, err))
		}
		rec := &storagev1.InstanceRecord{}
		core.Decode(key, value, rec)
		return visit(service, id, rec)
	})
}
