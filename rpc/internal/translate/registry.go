package translate

import (
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// LogInstance returns an instance for the log. It leaves out what apply fills in.
func LogInstance(i *conclavev1.Instance) *logv1.Instance {
	return &logv1.Instance{
		Service:  i.GetService(),
		Id:       i.GetId(),
		Address:  i.GetAddress(),
		Metadata: i.GetMetadata(),
		Weight:   i.GetWeight(),
		Zone:     i.GetZone(),
		Status:   logv1.InstanceStatus(i.GetStatus()),
		LeaseId:  i.GetLeaseId(),
		Card:     LogCard(i.GetCard()),
	}
}

// Instance returns an instance of a service for the API.
func Instance(i *logv1.Instance) *conclavev1.Instance {
	if i == nil {
		return nil
	}
	return &conclavev1.Instance{
		Service:        i.GetService(),
		Id:             i.GetId(),
		Address:        i.GetAddress(),
		Metadata:       i.GetMetadata(),
		Weight:         i.GetWeight(),
		Zone:           i.GetZone(),
		Status:         conclavev1.InstanceStatus(i.GetStatus()),
		LeaseId:        i.GetLeaseId(),
		Card:           Card(i.GetCard()),
		CreateRevision: i.GetCreateRevision(),
		ModRevision:    i.GetModRevision(),
		CheckError:     i.GetCheckError(),
	}
}

// maxCheckErrorBytes limits the error of a health check in the log, and is as much as apply stores.
const maxCheckErrorBytes = 200

// CheckError returns the error of a health check for the log: one short line.
func CheckError(text string) string {
	return strings.Join(strings.Fields(clip(text, maxCheckErrorBytes)), " ")
}

// ServiceSummary returns the numbers of a service for the API.
func ServiceSummary(s *queryv1.ServiceSummary) *conclavev1.ServiceSummary {
	return &conclavev1.ServiceSummary{
		Service:   s.GetService(),
		Instances: s.GetInstances(),
		Serving:   s.GetServing(),
	}
}
