package runbooks

import (
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/site"
)

// deployment is the cluster of docs/production.md.
type deployment struct {
	*site.Site
	t *testing.T
}

// deploy starts the cluster. settings are further lines for the configuration in the page's script.
func deploy(t *testing.T, settings ...string) *deployment {
	s := &deployment{site.New(t, launch.Conclave.Path(t)), t}
	start, _ := s.Configure()
	for _, line := range settings {
		s.editSettings("/^auth-required/a " + line)
	}
	s.Workstation.Run(start)
	return s
}

// deployRelease starts it with the last release.
func deployRelease(t *testing.T) *deployment {
	s := &deployment{site.New(t, launch.Release(t, launch.LastRelease())), t}
	start, _ := s.Configure()
	s.Workstation.Run(start)
	return s
}

func (s *deployment) editSettings(sed string) {
	s.Workstation.Run("sed -i '" + sed + "' node.sh; for n in n1 n2 n3; do bash node.sh $n new; done")
}

// everywhere executes commands on the three members.
func (s *deployment) everywhere(commands string) {
	s.t.Helper()
	for _, h := range s.Nodes {
		h.Run(commands)
	}
}

// wantRevoked checks that each node accepts the application's certificate in pki, but not that in leaked.
func (s *deployment) wantRevoked() {
	s.t.Helper()
	s.Workstation.Run(`peek() { conclave --endpoints https://${!n}:7400 --cert $1/mailer.pem --key $1/mailer-key.pem -n app queue peek mail; }
for n in n1 n2 n3; do peek pki; if peek leaked; then echo "$n accepts a revoked certificate"; exit 1; fi; done`)
}

func TestFromNothingToARestoredBackup(t *testing.T) {
	s := &deployment{site.New(t, launch.Conclave.Path(t)), t}
	s.Deploy()
	s.wantClosed()
	s.Workstation.Run("cp " + manual.Root(t) + "/deploy/monitoring/alerts.yaml .")
	s.Follow("Set up alerts", 2)
	s.Workstation.Run("cp -a pki leaked")
	s.Workstation.Run(s.Blocks("Revoke a certificate", 1)[0])
	s.wantRevoked()
	s.Workstation.Run("mv pki current && cp -a leaked pki && bash certificates.sh n1 && rm -r pki && mv current pki")
	s.wantRevoked() // although that copy of the directory lacks the revocation
	s.Workstation.Run("cp -a pki before")
	s.Workstation.Run(manual.Blocks(t, "maintenance.md", "Renew the certificates", 1)[0])
	s.Workstation.Run(`cmp before/ca.pem pki/ca.pem && ! cmp -s before/n2.pem pki/n2.pem &&
		ssh root@$n2 cat /etc/conclave/node.pem | cmp - pki/n2.pem && conclave endpoint health`)
	renewal := manual.Blocks(t, "maintenance.md", "Replace the CA", 3)
	for i, step := range renewal {
		s.Workstation.Run(step)
		if out, err := s.Workstation.Try(renewal[(i+2)%3]); err == nil {
			t.Fatalf("after step %d, a step was accepted out of order:\n%s", i+1, out)
		}
		s.wantRevoked()
	}

	// A truncated backup stops no node.
	s.Workstation.Run("mv latest.age whole.age; head -c -9 whole.age >latest.age")
	restore, _ := s.Restoring("latest.age")
	if out, err := s.Workstation.Try(restore); err == nil {
		t.Fatalf("a truncated backup was restored:\n%s", out)
	}
	s.Workstation.Run("mv whole.age latest.age; conclave endpoint health; conclave -n app queue purge mail")
	s.Restore("latest.age")
	s.wantClosed()

	// The off-site copy is enough for three empty machines.
	for i, h := range s.Nodes {
		h.PowerOff()
		s.Nodes[i] = s.NewNode(i+1, launch.Conclave.Path(t))
	}
	s.Workstation.Run("bash fetch.sh")
	s.Restore("latest.age")
	s.wantClosed()
}
