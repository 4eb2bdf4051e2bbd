package rights

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Guarantees P1 and T4: the cluster's own commands take effect with authentication enabled.
func TestInternalCommandsWithAuthentication(t *testing.T) {
	ctx := slow(t)
	s := newExpiring(t, func(s *config.Server) { s.AutoCompactionRetention = "1s" })
	s.must("AuthService/EnableAuth", `{}`)
	c := s.app()
	_, err := c.Schedule("tick").Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "q"})
	testkit.Must(t, err)
	s.must("AuthService/RevokeTokens", `{"name":"app"}`) // raises the permission floor
	lease := s.must("LeaseService/GrantLease", `{"ttl":"1s"}`).text("leaseId")

	s.until("QueueService/PeekJobs", `{"queue":"q"}`, "due-ms")
	s.until("LeaseService/GetLease", `{"leaseId":"`+lease+`"}`, "not_found")
	s.until("KVService/Get", `{"key":"k","revision":"1"}`, "compacted")
	s.must("NamespaceService/CreateNamespace", `{"name":"gone"}`)
	s.must("NamespaceService/DeleteNamespace", `{"name":"gone"}`)
	s.expect(s.root, "ClusterService/CompareHashes", `{}`, "equal")
	if log := s.readFile(s.logFile()); strings.Contains(log, "own command was rejected") {
		t.Errorf("a command was rejected:\n%s", log)
	}
}
