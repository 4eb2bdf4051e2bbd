package kubernetes

import (
	"context"
	"crypto/tls"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/internal/version"
)

// The module with cert-manager's resource definitions, and its checksum.
const (
	certManagerModule = "github.com/cert-manager/cert-manager@v1.21.3"
	certManagerSum    = "h1:s5xNJPfWSiBWLAxMmXw8runfcXMVVWM4kcMpZ1OODbY="
)

// The manual's installation is never open, and its workers, relays and runbooks need no password.
func TestChartIdentity(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, "conclave")
	s.variables = append(s.variables, "VERSION="+version.Version)
	install := s.blocks("Install the chart", 3)
	s.step(install[0])
	stop := s.requestWithoutAUser()
	s.step(install[2])
	stop()
	s.rejected(s.cli(0, "auth disable"), "auth-required")

	steps := s.blocks("Connect an application", 3)
	s.write("shop.yaml", steps[0])
	s.step(steps[1])
	s.step(s.cli(0, "-n shop queue put mail welcome"))
	s.write("worker.yaml", steps[2])
	s.step("kubectl create --dry-run=server --validate=strict -f worker.yaml")
	const worker = "conclave --endpoints https://conclave:7400 --cacert ca.pem --id-token-file token -n shop "
	const take = worker + "queue take mail --once --wait 1m -- cat"
	s.rejected("kubectl -n shop create token worker >token\n"+take, "audience")
	s.step("kubectl -n shop create token worker --audience conclave.conclave.svc >token\n"+take, "welcome")
	s.rejected(worker+"put key value", "may not")

	psql := s.servePostgres()
	s.step(s.blocks("Outbox relays", 1)[0])
	s.step(psql + ` -c "INSERT INTO conclave_outbox (queue, body) VALUES ('mail', 'relayed')"`)
	s.step(take, "relayed")
	s.eventually(s.cli(0, "-n shop outbox list"), "billing: 2 relays")

	s.step(s.blocks("Copy backups off-site", 2)[1])
	s.rejected("conclave --endpoints https://conclave:7400 --cacert ca.pem --cert backup.pem --key backup-key.pem user add other --no-password", "may not")
	s.step(s.blocks("Zones and placement", 1)[0])

	s.step("sed -i /serviceaccount/d shop.yaml; change --set-file config=shop.yaml; configured")
	s.rejected(take, "has no user")
	s.step(s.cli(0, "user list"), "backup", "outbox-billing")

	s.step("kubectl create --warnings-as-errors=false --filename=" + download(t, certManagerModule, certManagerSum) +
		"/deploy/crds/cert-manager.io_{issuers,certificates}.yaml")
	s.eventually("kubectl get issuers,certificates")
	s.step("helm template issued deploy/helm --set auth.required=true,tls.certManager.enabled=true,networkPolicy.enabled=true |"+
		"kubectl create --dry-run=server --validate=strict -o yaml -f -", "secretName: issued-ca\n", "issuer-name: issued-ca\n", "common-name: root\n")
}

// requestWithoutAUser keeps reading a key from the test's nodes, without a certificate and with one of an
// unknown user. stop requires that each kind of request has had a response, and that none has succeeded.
func (s *site) requestWithoutAUser() (stop func()) {
	ca, err := authority.Load(s.root+"/ca.pem", s.root+"/ca-key.pem")
	testkit.Must(s.t, err)
	unknown, err := ca.Issue(authority.Client("unknown", time.Hour))
	testkit.Must(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	for _, certificates := range [][]tls.Certificate{nil, {unknown.TLS()}} {
		config, err := secure.ForClient(secure.Files{CA: s.root + "/ca.pem"}, secure.Files{})
		testkit.Must(s.t, err)
		config.Certificates = certificates
		client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: config}}
		for _, pod := range []string{"conclave-0", "conclave-1", "conclave-2"} {
			for _, api := range []string{"7400/conclave.v1.KVService/Get", "2379/v3/kv/range"} {
				running.Go(func() {
					url, last := s.address(pod, "https://127.0.0.1:"+api), 0
					for last != http.StatusOK && pause.For(ctx, 50*time.Millisecond) {
						if response, err := client.Post(url, "application/json", strings.NewReader(`{"key":"a2V5"}`)); err == nil {
							last = response.StatusCode
							s.report(response.Body.Close())
						}
					}
					if last/100 != 4 || last == http.StatusNotFound {
						s.t.Errorf("%s, port %s, with %d certificates: the last status is %d", pod, api, len(certificates), last)
					}
				})
			}
		}
	}
	s.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}
