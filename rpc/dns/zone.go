package dns

import (
	"math/rand/v2"
	"net"
	"slices"

	"github.com/miekg/dns"
)

const (
	// recordBytes is the size of a record without its data, if its name is the question's.
	recordBytes = 12
	// srvBytes is the size of an SRV record's data without the text of its target, which is never
	// compressed (RFC 2782).
	srvBytes = 7
)

// zone writes the sections of responses.
type zone struct {
	// apex is domain with a final dot.
	domain, apex string
	ttl          uint32
}

func (z zone) header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: z.ttl}
}

// soa returns the SOA record. Only its TTLs matter, because the zone has no secondaries.
func (z zone) soa() *dns.SOA {
	return &dns.SOA{
		Hdr: z.header(z.apex, dns.TypeSOA), Ns: "ns." + z.apex, Mbox: "hostmaster." + z.apex,
		Serial: 1, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: z.ttl,
	}
}

func (z zone) answerApex(response *dns.Msg) {
	soa := z.soa()
	switch q := response.Question[0]; q.Qtype {
	case dns.TypeSOA, dns.TypeANY:
		soa.Hdr.Name = q.Name
		response.Answer = []dns.RR{soa}
	case dns.TypeNS:
		response.Answer = []dns.RR{&dns.NS{Hdr: z.header(q.Name, dns.TypeNS), Ns: soa.Ns}}
	}
}

// answer adds the records that the question asks for, in random order. If they exceed size, it adds the
// first that fit and sets TC. HAProxy does not retry over TCP, and needs the same subset each time.
func (z zone) answer(response *dns.Msg, r *records, size int) {
	q, bytesLeft := response.Question[0], size-response.Len()
	if r.alias && (q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA || q.Qtype == dns.TypeCNAME) {
		// A name has at most one alias, so each response draws one.
		response.Answer = []dns.RR{&dns.CNAME{Hdr: z.header(q.Name, dns.TypeCNAME), Target: r.srv[rand.IntN(len(r.srv))].target}}
		response.Truncate(size)
		return
	}
	switch q.Qtype {
	case dns.TypeA:
		z.answerIPs(response, r.a, bytesLeft/(recordBytes+net.IPv4len))
	case dns.TypeAAAA:
		z.answerIPs(response, r.aaaa, bytesLeft/(recordBytes+net.IPv6len))
	case dns.TypeSRV:
		z.answerSRV(response, r.srv, bytesLeft)
		// Truncate drops the additional records that do not fit. That alone must not set TC (RFC 2181).
		response.Truncate(size)
		response.Truncated = len(response.Answer) < len(r.srv)
	case dns.TypeANY:
		response.Answer = []dns.RR{&dns.HINFO{Hdr: z.header(q.Name, dns.TypeHINFO), Cpu: "RFC8482"}}
	}
}

func (z zone) answerIPs(response *dns.Msg, ips []net.IP, limit int) {
	response.Truncated = len(ips) > limit
	response.Answer = make([]dns.RR, min(len(ips), limit))
	for i := range response.Answer {
		response.Answer[i] = z.address(response.Question[0].Name, ips[i])
	}
	shuffle(response.Answer)
}

// answerSRV adds the SRV records that fit in room, and the addresses of their targets.
func (z zone) answerSRV(response *dns.Msg, all []weighted, bytesLeft int) {
	var additional []dns.RR
	seen := make(map[string]bool)
	for _, srv := range all {
		if bytesLeft -= recordBytes + srvBytes + len(srv.target); bytesLeft < 0 {
			break
		}
		response.Answer = append(response.Answer, &dns.SRV{
			Hdr: z.header(response.Question[0].Name, dns.TypeSRV), Priority: 1, Weight: srv.scaled, Port: srv.address.Port, Target: srv.target,
		})
		if srv.ip != nil && !seen[srv.target] {
			seen[srv.target] = true
			additional = append(additional, z.address(srv.target, srv.ip))
		}
	}
	shuffle(response.Answer)
	response.Extra = slices.Concat(additional, response.Extra)
}

func (z zone) address(name string, ip net.IP) dns.RR {
	if len(ip) == net.IPv4len {
		return &dns.A{Hdr: z.header(name, dns.TypeA), A: ip}
	}
	return &dns.AAAA{Hdr: z.header(name, dns.TypeAAAA), AAAA: ip}
}

func shuffle(records []dns.RR) {
	rand.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
}
