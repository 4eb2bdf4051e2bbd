package dns

import (
	"encoding/binary"
	"errors"
	"runtime/debug"

	"github.com/miekg/dns"
)

const (
	headerBytes = 12
	// maxQueryBytes is the size of the largest query that is read.
	maxQueryBytes = 1232
	// maxUDPBytes limits a response over UDP, whatever size the client accepts.
	maxUDPBytes = 8192
	// maxOtherRecords limits the records of a query besides its question: SOA, OPT and TSIG.
	maxOtherRecords = 3
)

type transport int

const (
	overUDP transport = iota
	overTCP
)

// respond returns the response to a packet, or nil if the packet is dropped.
func (s *Server) respond(packet []byte, over transport) []byte {
	defer func() {
		if r := recover(); r != nil {
			s.metrics.dropped.Inc()
			s.errors.Error().Interface("panic", r).Bytes("stack", debug.Stack()).Msg("a DNS query caused a panic")
		}
	}()
	// A reply to a response could start an endless exchange with another server.
	if len(packet) < headerBytes || packet[2]&0x80 != 0 {
		s.metrics.dropped.Inc()
		return nil
	}
	response := s.responseTo(packet, over)
	response.Compress = true
	packed, err := response.Pack()
	if err != nil {
		s.metrics.dropped.Inc()
		s.errors.Error().Err(err).Msg("cannot encode a DNS response")
		return nil
	}
	s.metrics.count(response)
	return packed
}

func (s *Server) responseTo(packet []byte, over transport) *dns.Msg {
	response := &dns.Msg{MsgHdr: dns.MsgHdr{Id: binary.BigEndian.Uint16(packet), Response: true, Opcode: int(packet[2] >> 3 & 0xf)}}
	if response.Opcode != dns.OpcodeQuery {
		response.Rcode = dns.RcodeNotImplemented
		return response
	}
	query, opt, ok := parseQuery(packet)
	if !ok {
		response.Rcode = dns.RcodeFormatError
		return response
	}
	response.SetReply(query)
	size := dns.MinMsgSize
	if opt != nil {
		size = min(max(int(opt.UDPSize()), size), maxUDPBytes)
		response.SetEdns0(maxQueryBytes, opt.Do())
		if opt.Version() != 0 {
			response.Rcode = dns.RcodeBadVers
			return response
		}
	}
	if over == overTCP {
		size = dns.MaxMsgSize
	}
	s.resolve(response, size)
	return response
}

// parseQuery returns a query with one question, and its OPT record if it has one.
func parseQuery(packet []byte) (query *dns.Msg, opt *dns.OPT, ok bool) {
	count := func(section int) int { return int(binary.BigEndian.Uint16(packet[4+2*section:])) }
	if count(0) != 1 || count(1) != 0 || count(2)+count(3) > maxOtherRecords {
		return nil, nil, false
	}
	query = new(dns.Msg)
	// Unpack accepts a packet that ends early. The class is then 0, or records are missing.
	if query.Unpack(packet) != nil || len(query.Question) != 1 || query.Question[0].Qclass == 0 || len(query.Extra) != count(3) {
		return nil, nil, false
	}
	for _, record := range query.Extra {
		if found, isOPT := record.(*dns.OPT); isOPT {
			if opt != nil || found.Hdr.Name != "." {
				return nil, nil, false
			}
			opt = found
		}
	}
	return query, opt, true
}

// resolve completes a response that has its question, within size bytes.
func (s *Server) resolve(response *dns.Msg, size int) {
	q := response.Question[0]
	name, inZone := parseName(q.Name, s.zone.apex)
	if !inZone || q.Qclass != dns.ClassINET && q.Qclass != dns.ClassANY || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		response.Rcode = dns.RcodeRefused
		return
	}
	found, err := s.lookUp(name)
	switch {
	case errors.Is(err, errNoName):
		response.Rcode = dns.RcodeNameError
	case err != nil:
		response.Rcode = dns.RcodeServerFailure
		if s.ctx.Err() == nil {
			s.errors.Warn().Err(err).Msg("responding to DNS queries with SERVFAIL")
		}
		return
	case name.kind == apexName:
		s.zone.answerApex(response)
	case found != nil:
		s.zone.answer(response, found, size)
	}
	response.Authoritative = true
	if len(response.Answer) == 0 && !response.Truncated {
		response.Ns = []dns.RR{s.zone.soa()} // lets resolvers cache the negative response (RFC 2308)
	}
}

// lookUp returns the records of a name. They are nil for a name that only has names below it.
func (s *Server) lookUp(n name) (*records, error) {
	src := s.source.Load()
	if src == nil {
		return nil, errNotLoaded
	}
	switch n.kind {
	case apexName, innerName:
		return nil, nil
	case addressName:
		return recordsOfIP(n.ip), nil
	case serviceName:
		return src.service(s.ctx, n)
	case electionName:
		return src.leader(s.ctx, n)
	}
	return nil, errNoName
}
