package workload

import (
	"fmt"
	"net"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// resolver sends one query at a time.
type resolver struct {
	conn   net.Conn
	id     uint16
	buffer [dnsPayload]byte
}

// check returns an error unless a service has exactly the addresses of its instances.
func (r *resolver) check(service string, instances int) error {
	r.id++
	var opt dnsmessage.ResourceHeader
	if err := opt.SetEDNS0(dnsPayload, dnsmessage.RCodeSuccess, false); err != nil {
		return err
	}
	query, err := (&dnsmessage.Message{
		Header:      dnsmessage.Header{ID: r.id},
		Questions:   []dnsmessage.Question{{Name: dnsmessage.MustNewName(service + ".service.conclave."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}},
		Additionals: []dnsmessage.Resource{{Header: opt, Body: &dnsmessage.OPTResource{}}},
	}).AppendPack(r.buffer[:0])
	if err != nil {
		return err
	}
	if err := r.conn.SetDeadline(time.Now().Add(dnsTimeout)); err != nil {
		return err
	}
	if _, err := r.conn.Write(query); err != nil {
		return err
	}
	n, err := r.conn.Read(r.buffer[:])
	if err != nil {
		return err
	}
	return checkResponse(r.buffer[:n], r.id, instances)
}

func checkResponse(packet []byte, id uint16, instances int) error {
	var response dnsmessage.Message
	if err := response.Unpack(packet); err != nil {
		return err
	}
	rcode := dnsmessage.RCodeSuccess
	if instances == 0 {
		rcode = dnsmessage.RCodeNameError
	}
	if response.ID != id || response.RCode != rcode || response.Truncated || len(response.Answers) != instances {
		return fmt.Errorf("got %s with %d answers to query %d, want %d answers to query %d", response.RCode, len(response.Answers), response.ID, instances, id)
	}
	var seen [256]bool
	for _, answer := range response.Answers {
		a, ok := answer.Body.(*dnsmessage.AResource)
		if !ok || int(a.A[3]) >= instances || a.A != instanceIP(int(a.A[3])).As4() || seen[a.A[3]] {
			return fmt.Errorf("unexpected answer %s", answer.Body.GoString())
		}
		seen[a.A[3]] = true
	}
	return nil
}
