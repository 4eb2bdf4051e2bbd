package secure

import (
	"crypto/x509"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/authority"
)

const oneDay = 24 * time.Hour

func clientPort() *Port { return &Port{clients: clients{seen: make(map[clientKey]*client)}} }

func certificate(user string, lifetime, left time.Duration) *x509.Certificate {
	cert := authority.Client(user, left)
	cert.NotBefore = cert.NotAfter.Add(-lifetime)
	return cert
}

// wantDue lets time pass, and then checks which users are due on some nodes together.
func wantDue(t *testing.T, after time.Duration, nodes []*Port, want ...string) {
	t.Helper()
	pause.For(t.Context(), after)
	var all []ClientUse
	for _, p := range nodes {
		all = append(all, p.Clients()...)
	}
	var got []string
	for _, use := range MostUrgent(all) {
		if use.Due {
			got = append(got, use.User)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%q are due, want %q", got, want)
	}
}

func TestWarningEndsWhenAllInstancesHaveRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := []*Port{clientPort(), clientPort()}
		old, renewed := certificate("app", 365*oneDay, 20*oneDay), certificate("app", 365*oneDay, 365*oneDay)
		disconnect := nodes[0].clients.connect(old)
		wantDue(t, 0, nodes)
		wantDue(t, 10*oneDay, nodes, "app")
		nodes[1].clients.connect(renewed)()
		wantDue(t, time.Hour, nodes, "app")
		disconnect()
		wantDue(t, time.Second, nodes, "app")
		wantDue(t, activeFor, nodes)
	})
}

func TestWarningLastsBetweenTheRunsOfAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := clientPort()
		nodes, old := []*Port{p}, certificate("job", 365*oneDay, 13*oneDay)
		p.clients.connect(old)()
		wantDue(t, oneDay, nodes, "job")
		p.clients.connect(certificate("job", 365*oneDay, 365*oneDay))
		p.clients.connect(old)() // another instance was overlooked
		wantDue(t, oneDay, nodes, "job")
		wantDue(t, 2*oneDay, nodes)

		p.clients.connect(certificate("retired", 365*oneDay, 13*oneDay))()
		wantDue(t, 7*oneDay, nodes, "retired")
		wantDue(t, 2*oneDay, nodes)
	})
}

func TestAutomaticRenewalsDoNotWarn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := clientPort()
		nodes := []*Port{p}
		for range 3 {
			p.clients.connect(certificate("pod", oneDay, oneDay)) // and never reconnects
			p.clients.connect(certificate("monthly", 30*oneDay, 30*oneDay))()
			wantDue(t, 23*time.Hour, nodes)
			wantDue(t, 19*oneDay, nodes)
		}
		if left := p.Clients(); len(left) != 0 {
			t.Errorf("%v are not forgotten", left)
		}
		p.clients.connect(certificate("stuck", oneDay, time.Hour))()
		wantDue(t, 2*time.Hour, nodes, "stuck")
		wantDue(t, oneDay, nodes)
	})
}

func TestMostUrgentCertificatesAreKept(t *testing.T) {
	p := clientPort()
	p.clients.connect(certificate("app", 365*oneDay, 10*oneDay))()
	for i := range 2 * maxClientCertificates {
		p.clients.connect(certificate(fmt.Sprint("pod", i), time.Hour, time.Hour))()
	}
	if n := len(p.Clients()); n != maxClientCertificates {
		t.Errorf("%d certificates are kept", n)
	}
	wantDue(t, 0, []*Port{p}, "app")
}
