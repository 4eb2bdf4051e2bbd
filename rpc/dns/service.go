package dns

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/net/dnsname"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// pageSize is how many instances one query reads.
	pageSize = 250
	// maxServiceBytes limits the records of one service. Further instances are skipped.
	maxServiceBytes = 4 << 20

	// Estimates of the memory for a service, for an instance, for a tag, and for an instance under a tag.
	serviceBytes  = 512
	endpointBytes = 128
	tagBytes      = 256
	memberBytes   = 64
)

// service has the records of a service. It is immutable once it is read.
type service struct {
	// byTag has the records for each tag, and those of the whole service under "".
	byTag map[string]*records
	// instances counts all instances, and skipped the usable ones that cannot be published.
	instances, skipped int
	bytes              int
}

// readService reads a service from the local replica, or linearizably from a remote shard: another
// node's replica could be older than the subscription that invalidates the result.
func readService(ctx context.Context, c Cluster, ns api.Namespace, remote bool, name, domain string) (*service, error) {
	svc := &service{byTag: make(map[string]*records), bytes: serviceBytes}
	members := make(map[string][]*endpoint)
	for after, more := "", true; more; {
		answer, err := query(ctx, c, ns, api.ReadOptions{Serializable: !remote}, &queryv1.Query{
			Body: &queryv1.Query_ListInstances{ListInstances: &queryv1.ListInstances{Service: name, AfterId: after, Limit: pageSize}},
		})
		if err != nil {
			return nil, err
		}
		for _, instance := range answer.GetListInstances().GetInstances() {
			svc.add(members, instance, domain)
			after = instance.GetId()
		}
		more = answer.GetListInstances().GetMore()
	}
	for tag, endpoints := range members {
		svc.byTag[tag] = recordsOf(endpoints)
	}
	return svc, nil
}

// add counts an instance, and adds it to the members of its tags if it can be published.
func (s *service) add(members map[string][]*endpoint, instance *logv1.Instance, domain string) {
	s.instances++
	rank := usable.RankOf(instance.GetStatus(), instance.GetWeight())
	if rank == usable.Never {
		return
	}
	address, err := dnsname.ParseAddress(instance.GetAddress())
	if err != nil || s.bytes >= maxServiceBytes {
		s.skipped++
		return
	}
	e := newEndpoint(address, domain, instance.GetWeight(), rank)
	s.bytes += endpointBytes + len(e.target) + len(address.Host)
	for _, tag := range append(dnsname.Tags(instance.GetZone(), instance.GetMetadata()), "") {
		if members[tag] == nil {
			s.bytes += tagBytes
		}
		members[tag] = append(members[tag], e)
		s.bytes += memberBytes
	}
}
