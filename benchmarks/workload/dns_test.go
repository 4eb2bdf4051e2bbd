package workload

import (
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

func TestWrongDNSResponsesAreErrors(t *testing.T) {
	for _, c := range []struct {
		header  dnsmessage.Header
		answers []int
		valid   bool
	}{
		{dnsmessage.Header{ID: 7}, []int{1, 0}, true},
		{dnsmessage.Header{ID: 8}, []int{1, 0}, false},
		{dnsmessage.Header{ID: 7, Truncated: true}, []int{1, 0}, false},
		{dnsmessage.Header{ID: 7, RCode: dnsmessage.RCodeServerFailure}, nil, false},
		{dnsmessage.Header{ID: 7}, []int{0}, false},
		{dnsmessage.Header{ID: 7}, []int{0, 0}, false},
		{dnsmessage.Header{ID: 7}, []int{0, 2}, false},
	} {
		response := dnsmessage.Message{Header: c.header}
		for _, n := range c.answers {
			response.Answers = append(response.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: dnsmessage.MustNewName("web.")}, Body: &dnsmessage.AResource{A: instanceIP(n).As4()},
			})
		}
		packet, err := response.Pack()
		if err != nil {
			t.Fatal(err)
		}
		if err := checkResponse(packet, 7, 2); (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
