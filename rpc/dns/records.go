package dns

import (
	"math"
	"net"
	"net/netip"

	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/net/dnsname"
)

// endpoint is an instance or a leader whose address can be published.
type endpoint struct {
	address dnsname.Address
	// target is the address's name in SRV records, with a final dot.
	target string
	ip     net.IP // nil for a host name
	weight uint32
	rank   usable.Rank
}

func newEndpoint(a dnsname.Address, domain string, weight uint32, rank usable.Rank) *endpoint {
	return &endpoint{address: a, target: a.Target(domain) + ".", ip: a.IP.AsSlice(), weight: weight, rank: rank}
}

// records are the records of one name, in the order of the instance IDs. They are immutable.
type records struct {
	a, aaaa []net.IP
	srv     []weighted
	// alias is set if all addresses are host names. A CNAME record cannot stand beside an A or AAAA record.
	alias bool
}

// weighted is an SRV record.
type weighted struct {
	*endpoint
	scaled uint16
}

func recordsOfIP(ip netip.Addr) *records {
	r := new(records)
	r.addIP(ip.AsSlice())
	return r
}

// recordsOf returns the records of the endpoints that get traffic, without duplicates. It returns nil
// if there are none.
func recordsOf(endpoints []*endpoint) *records {
	endpoints = usable.Best(endpoints, func(e *endpoint) usable.Rank { return e.rank })
	if len(endpoints) == 0 {
		return nil
	}
	r := new(records)
	seen, weights, largest := make(map[netip.Addr]bool), make(map[dnsname.Address]uint64), uint64(0)
	for _, e := range endpoints {
		if e.ip != nil && !seen[e.address.IP] {
			seen[e.address.IP] = true
			r.addIP(e.ip)
		}
		if e.address.Port == 0 {
			continue
		}
		if weights[e.address] == 0 {
			r.srv = append(r.srv, weighted{endpoint: e})
		}
		weights[e.address] += uint64(e.weight)
		largest = max(largest, weights[e.address])
	}
	r.alias = len(seen) == 0
	// The largest weight becomes 65,535, because HAProxy divides weights by 256.
	for i := range r.srv {
		r.srv[i].scaled = uint16(max(1, weights[r.srv[i].address]*math.MaxUint16/largest))
	}
	return r
}

func (r *records) addIP(ip net.IP) {
	if len(ip) == net.IPv4len {
		r.a = append(r.a, ip)
	} else {
		r.aaaa = append(r.aaaa, ip)
	}
}
