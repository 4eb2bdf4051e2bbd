package dns

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func populated(t testing.TB) *fixture {
	f := running(t, Config{})
	for _, i := range []*logv1.Instance{
		{Service: "web", Address: "10.0.0.1:80", Weight: 3, Zone: "eu-1"},
		{Service: "web", Address: "10.0.0.1:81", Metadata: map[string]string{"tags": "v2, canary"}},
		{Service: "web", Address: "10.0.0.2:80", Status: warning, Weight: 1, Zone: "eu-2"},
		{Service: "web", Address: "10.0.0.3:80", Status: draining, Weight: 1, Zone: "eu-3"},
		{Service: "web", Address: "10.0.0.4:80", Status: serving},
		{Service: "web", Address: "http://10.0.0.5"},
		{Service: "Web", Address: "10.6.6.6:80"},
		{Service: "Upper", Address: "10.6.6.6:80"},
		{Service: "a.b", Address: "10.6.6.6:80"},
		{Service: "mixed", Address: "[fd00::1]:80", Weight: 1 << 20},
		{Service: "mixed", Address: "db.example.com:5432"},
		{Service: "mixed", Address: "10.0.0.9"},
		{Service: "named", Address: "DB.example.com:5432"},
		{Service: "twice", Id: "1", Address: "10.0.0.1:80"},
		{Service: "twice", Id: "2", Address: "10.0.0.1:80"},
		{Service: "twice", Id: "3", Address: "10.0.0.2:80"},
		{Service: "drained", Address: "10.0.0.1:80", Status: draining, Weight: 1},
		{Service: "service", Address: "10.0.0.8"},
		{Service: "secret", Address: "10.6.6.6:80"},
	} {
		f.put(1, i)
	}
	f.put(2, &logv1.Instance{Service: "web", Address: "10.2.0.1:80"})
	f.change(func() {
		f.leaders = map[string]string{"db": "10.0.0.7:5432", "cron": "any text", "secret": "10.6.6.6"}
		f.forbidden["secret"] = true
	})
	return f
}

const webSRV = "NOERROR, 1 21845 81 0a000001.addr.conclave., 1 65535 80 0a000001.addr.conclave."

var responses = map[string]string{
	"web.service.conclave A":                  "NOERROR, 10.0.0.1",
	"WeB.Service.CONCLAVE A":                  "NOERROR, 10.0.0.1",
	"web.service.default.conclave A":          "NOERROR, 10.0.0.1",
	"web.service.eu.conclave A":               "NOERROR, 10.2.0.1",
	"web.service.conclave AAAA":               "NOERROR",
	"web.service.conclave TXT":                "NOERROR",
	"web.service.conclave ANY":                `NOERROR, "RFC8482" ""`,
	"web.service.conclave SRV":                webSRV,
	"_web._tcp.service.conclave SRV":          webSRV,
	"_web._tcp.service.eu.conclave SRV":       "NOERROR, 1 65535 80 0a020001.addr.conclave.",
	"_web._tcp.service.conclave A":            "NOERROR",
	"eu-1.web.service.conclave SRV":           "NOERROR, 1 65535 80 0a000001.addr.conclave.",
	"canary.web.service.default.conclave SRV": "NOERROR, 1 65535 81 0a000001.addr.conclave.",
	"eu-2.web.service.conclave A":             "NOERROR, 10.0.0.2",
	"eu-3.web.service.conclave A":             "NXDOMAIN",
	"mixed.service.conclave A":                "NOERROR, 10.0.0.9",
	"mixed.service.conclave AAAA":             "NOERROR, fd00::1",
	"mixed.service.conclave SRV":              "NOERROR, 1 1 5432 db.example.com., 1 65535 80 fd000000000000000000000000000001.addr.conclave.",
	"mixed.service.conclave CNAME":            "NOERROR",
	"named.service.conclave A":                "NOERROR, db.example.com.",
	"named.service.conclave AAAA":             "NOERROR, db.example.com.",
	"named.service.conclave CNAME":            "NOERROR, db.example.com.",
	"named.service.conclave SRV":              "NOERROR, 1 65535 5432 db.example.com.",
	"_named._tcp.service.conclave A":          "NOERROR",
	"twice.service.conclave SRV":              "NOERROR, 1 32767 80 0a000002.addr.conclave., 1 65535 80 0a000001.addr.conclave.",
	"service.service.conclave A":              "NOERROR, 10.0.0.8",
	"0A000007.addr.conclave A":                "NOERROR, 10.0.0.7",
	"0a000007.addr.conclave AAAA":             "NOERROR",
	"db.election.conclave A":                  "NOERROR, 10.0.0.7",
	"db.election.default.conclave SRV":        "NOERROR, 1 65535 5432 0a000007.addr.conclave.",
	"conclave NS":                             "NOERROR, ns.conclave.",
	"conclave SOA":                            "NOERROR, ns.conclave. hostmaster.conclave. 1 3600 600 86400 1",
	"conclave A":                              "NOERROR",
	"service.conclave A":                      "NOERROR",
	"default.conclave A":                      "NOERROR",
	"service.default.conclave A":              "NOERROR",
	"service.missing.conclave A":              "NOERROR",
	"_tcp.service.conclave A":                 "NOERROR",
	"election.eu.conclave A":                  "NOERROR",
	"addr.conclave A":                         "NOERROR",
	"missing.service.conclave A":              "NXDOMAIN",
	"secret.service.conclave A":               "NXDOMAIN",
	"secret.election.conclave A":              "NXDOMAIN",
	"cron.election.conclave A":                "NXDOMAIN",
	"vacant.election.conclave A":              "NXDOMAIN",
	"drained.service.conclave A":              "NXDOMAIN",
	"Upper.service.conclave A":                "NXDOMAIN",
	`a\.b.service.conclave A`:                 "NXDOMAIN",
	"web.service.missing.conclave A":          "NXDOMAIN",
	`web.service.default\@1.conclave A`:       "NXDOMAIN",
	"x.eu-1.web.service.conclave A":           "NXDOMAIN",
	"_._tcp.service.conclave SRV":             "NXDOMAIN",
	"web._tcp.service.conclave SRV":           "NXDOMAIN",
	"0a0000.addr.conclave A":                  "NXDOMAIN",
	"web.node.conclave A":                     "NXDOMAIN",
	"conclave AXFR":                           "REFUSED",
	"conclave IXFR":                           "REFUSED",
	"example.com A":                           "REFUSED",
	"web.service.xconclave A":                 "REFUSED",
	`web.service\.conclave A`:                 "REFUSED",
	". NS":                                    "REFUSED",
}

func TestNames(t *testing.T) {
	f := populated(t)
	for text, want := range responses {
		response, asked := f.want(text, want), question(text).Question[0]
		refused := want == "REFUSED"
		if response.Question[0] != asked || response.Authoritative == refused || response.RecursionAvailable || response.Truncated {
			t.Errorf("%s: wrong question or flags:\n%v", text, response)
		}
		if negative := len(response.Answer) == 0 && !refused; negative != (len(response.Ns) == 1) {
			t.Errorf("%s: only a negative response has the SOA:\n%v", text, response)
		}
		for _, record := range response.Answer {
			if h := record.Header(); h.Name != asked.Name || h.Ttl != 1 {
				t.Errorf("%s: wrong name or TTL in %v", text, record)
			}
		}
	}
	if extra := f.want("web.service.conclave SRV", webSRV).Extra; fmt.Sprint(extra) != "[0a000001.addr.conclave.\t1\tIN\tA\t10.0.0.1]" {
		t.Errorf("the additional section is %v", extra)
	}
	if _, skipped := f.server.source.Load().cache.totals(); skipped != 1 {
		t.Errorf("%d instances were skipped, want 1", skipped)
	}
}

// A response is filled before TC is set, its subset is stable, and its order is random.
func TestTruncation(t *testing.T) {
	f := running(t, Config{})
	for _, n := range []int{1, 8, 11, 30, 200, 1000, 5000} {
		service := fmt.Sprint("s", n)
		f.fill(service, n)
		for kind, bytes := range map[string]int{"A": 16, "SRV": 42} {
			for _, limit := range []struct {
				over transport
				edns uint16
				size int
			}{{overUDP, 0, 512}, {overUDP, 100, 512}, {overUDP, 1232, 1232}, {overUDP, 65535, 8192}, {overTCP, 0, 65535}, {overTCP, 512, 65535}} {
				query := question(service + ".Service.conclave " + kind)
				if limit.edns > 0 {
					query.SetEdns0(limit.edns, false)
				}
				response, size := f.exchange(query, limit.over)
				again, _ := f.exchange(query, limit.over)
				got, partial := len(response.Answer), len(response.Answer) < n
				fit := min(n, (limit.size-query.Len())/bytes)
				if size > limit.size || got != fit || response.Truncated != partial || (response.IsEdns0() != nil) != (limit.edns > 0) {
					t.Errorf("%d %s, %+v: %d answers in %d bytes, want %d; TC %t", n, kind, limit, got, size, fit, response.Truncated)
				}
				if summary(again) != summary(response) || got > 20 && fmt.Sprint(again.Answer) == fmt.Sprint(response.Answer) {
					t.Errorf("%d %s, %+v: want the same records in another order", n, kind, limit)
				}
			}
		}
	}
}

func TestMalformedQueries(t *testing.T) {
	f := populated(t)
	altered := func(alter func(*dns.Msg)) []byte {
		query := question("web.service.conclave A")
		alter(query)
		return pack(t, query)
	}
	valid := altered(func(*dns.Msg) {})
	for name, test := range map[string]struct {
		packet []byte
		want   string
	}{
		"empty":            {nil, ""},
		"short header":     {valid[:headerBytes-1], ""},
		"response":         {altered(func(m *dns.Msg) { m.Response = true }), ""},
		"header only":      {valid[:headerBytes], "FORMERR"},
		"half a name":      {valid[:headerBytes+6], "FORMERR"},
		"no class":         {valid[:len(valid)-2], "FORMERR"},
		"missing OPT":      {altered(func(m *dns.Msg) { m.SetEdns0(512, false) })[:len(valid)], "FORMERR"},
		"pointer loop":     {append(valid[:headerBytes:headerBytes], 0xc0, headerBytes, 0, 1, 0, 1), "FORMERR"},
		"no question":      {altered(func(m *dns.Msg) { m.Question = nil }), "FORMERR"},
		"two questions":    {altered(func(m *dns.Msg) { m.Question = append(m.Question, m.Question[0]) }), "FORMERR"},
		"two OPT records":  {altered(func(m *dns.Msg) { m.SetEdns0(512, false).SetEdns0(512, false) }), "FORMERR"},
		"new EDNS version": {altered(func(m *dns.Msg) { m.SetEdns0(512, false).IsEdns0().SetVersion(1) }), "BADVERS"},
		"update":           {altered(func(m *dns.Msg) { m.Opcode = dns.OpcodeUpdate }), "NOTIMP"},
		"class CHAOS":      {altered(func(m *dns.Msg) { m.Question[0].Qclass = dns.ClassCHAOS }), "REFUSED"},
	} {
		got := ""
		if packet := f.server.respond(test.packet, overUDP); packet != nil {
			response := new(dns.Msg)
			testkit.Must(t, response.Unpack(packet))
			got = summary(response)
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// Every packet but a response or a partial header gets a valid response within the size limit, which
// has nothing that is forbidden.
func FuzzRespond(fuzz *testing.F) {
	f := populated(fuzz)
	f.fill("large", 700)
	for text := range responses {
		fuzz.Add(pack(fuzz, question(text)))
	}
	fuzz.Add(pack(fuzz, question("large.service.conclave SRV").SetEdns0(4096, true)))
	fuzz.Fuzz(func(t *testing.T, packet []byte) {
		packed := f.server.respond(packet, overUDP)
		if dropped := len(packet) < headerBytes || packet[2]&0x80 != 0; dropped != (packed == nil) {
			t.Fatalf("the response is %x", packed)
		} else if dropped {
			return
		}
		response := new(dns.Msg)
		testkit.Must(t, response.Unpack(packed))
		if !response.Response || string(packed[:2]) != string(packet[:2]) || len(packed) > maxUDPBytes || response.IsEdns0() == nil && len(packed) > dns.MinMsgSize {
			t.Fatalf("%d bytes:\n%v", len(packed), response)
		}
		if strings.Contains(summary(response), "10.6.6.6") && !strings.Contains(strings.ToLower(response.Question[0].Name), ".addr.") {
			t.Fatalf("a hidden address was published:\n%v", response)
		}
	})
}
