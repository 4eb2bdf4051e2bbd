package secure_test

import (
	"net"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

func TestGateRecordsOnlyVerifiedClients(t *testing.T) {
	s := newSite(t)
	port, rejected := s.port(s.config(secure.Clients)), make(chan error, 1)
	addr := serve(t, secure.Gate{TLS: port, Refused: func(_ net.Addr, err error) { rejected <- err }})
	testkit.Must(t, greeted(addr, new(s.issue(authority.Client("billing", year)))))
	mustSay(t, "the client", greeted(addr, new(s.issue(authority.Client("mailer", -time.Minute)))), "expired")
	mustSay(t, "the log", <-rejected, `"mailer"`, "expired")
	if got := port.Clients(); len(got) != 1 || got[0].User != "billing" || got[0].Due {
		t.Errorf("the port has recorded %+v", got)
	}
}
